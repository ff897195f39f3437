// kube loads a store by etcd's API as a kube-apiserver does, and prints one line of JSON. It updates objects by
// transactions on their mod revisions, while each of 70 resources has a connection with a watch.
package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const (
	prefix      = "/registry/pods/"
	resources   = 70
	callers     = 64
	objectBytes = 2048
	batchKeys   = 100
	pageKeys    = 500
	patience    = time.Minute
)

var (
	url     = flag.String("url", "", "the node")
	what    = flag.String("what", "update", "load, update, or list: one list of all objects during the updates")
	objects = flag.Int("objects", 100000, "how many there are")
	rate    = flag.Int("rate", 0, "updates a second; 0: as many as possible")
	seconds = flag.Int("seconds", 10, "of the updates")
	epoch   = time.Now()
)

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

func connect() *clientv3.Client {
	return must(clientv3.New(clientv3.Config{Endpoints: []string{*url}, DialTimeout: patience}))
}

func keyOf(object int) string {
	return fmt.Sprintf("%sdefault/pod-%08d", prefix, object)
}

// A value begins with the time at which its update was due, so that the watcher knows the delay.
func valueOf(r *rand.Rand, due time.Time) string {
	value := make([]byte, objectBytes)
	r.Read(value)
	binary.BigEndian.PutUint64(value, uint64(due.Sub(epoch)))
	return string(value)
}

func commit(c *clientv3.Client, compares []clientv3.Cmp, then, otherwise []clientv3.Op) *clientv3.TxnResponse {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return must(c.Txn(ctx).If(compares...).Then(then...).Else(otherwise...).Commit())
}

func load(c *clientv3.Client) {
	r := rand.New(rand.NewSource(1))
	for from := 0; from < *objects; from += batchKeys {
		var puts []clientv3.Op
		for i := from; i < from+batchKeys && i < *objects; i++ {
			puts = append(puts, clientv3.OpPut(keyOf(i), valueOf(r, epoch)))
		}
		commit(c, nil, puts, nil)
	}
}

// list reads all objects in pages at one revision. It returns their mod revisions, and that revision.
func list(c *clientv3.Client) (revisions []int64, revision int64) {
	end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix))
	for key, more := prefix, true; more; {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		page := must(c.Get(ctx, key, end, clientv3.WithLimit(pageKeys), clientv3.WithRev(revision)))
		cancel()
		if revision == 0 {
			revision = page.Header.Revision
		}
		for _, kv := range page.Kvs {
			revisions = append(revisions, kv.ModRevision)
			key = string(kv.Key) + "\x00"
		}
		more = page.More
	}
	if len(revisions) != *objects {
		log.Fatalf("the list has %d objects of %d", len(revisions), *objects)
	}
	return revisions, revision
}

type delays struct {
	sync.Mutex
	all []time.Duration
}

func (d *delays) add(since time.Time) {
	took := time.Since(since)
	d.Lock()
	defer d.Unlock()
	d.all = append(d.all, took)
}

func (d *delays) count() int {
	d.Lock()
	defer d.Unlock()
	return len(d.all)
}

func (d *delays) p99Ms() float64 {
	sort.Slice(d.all, func(i, j int) bool { return d.all[i] < d.all[j] })
	return d.all[len(d.all)*99/100].Seconds() * 1000
}

func watch(c *clientv3.Client, resource string, from int64, events *delays) {
	answers := c.Watch(clientv3.WithRequireLeader(context.Background()), resource, clientv3.WithPrefix(),
		clientv3.WithRev(from), clientv3.WithPrevKV(), clientv3.WithCreatedNotify())
	<-answers
	go func() {
		for answer := range answers {
			for _, event := range answer.Events {
				events.add(epoch.Add(time.Duration(binary.BigEndian.Uint64(event.Kv.Value))))
			}
		}
		log.Fatalf("the watch of %s has ended", resource)
	}()
}

// Each caller has objects of its own, so no compare may fail. An update that begins late counts from when it was due.
func update(c *clientv3.Client, caller int, revisions []int64, begun time.Time, over *atomic.Bool, updates *delays) {
	r := rand.New(rand.NewSource(int64(caller)))
	for n := caller; !over.Load(); n += callers {
		due := time.Now()
		if *rate > 0 {
			due = begun.Add(time.Duration(n) * time.Second / time.Duration(*rate))
		}
		if wait := time.Until(due); wait > 0 {
			time.Sleep(wait)
			due = time.Now()
		}
		object := r.Intn(*objects/callers)*callers + caller
		key := keyOf(object)
		answer := commit(c, []clientv3.Cmp{clientv3.Compare(clientv3.ModRevision(key), "=", revisions[object])},
			[]clientv3.Op{clientv3.OpPut(key, valueOf(r, due))}, []clientv3.Op{clientv3.OpGet(key)})
		if !answer.Succeeded {
			log.Fatalf("%s is not at revision %d", key, revisions[object])
		}
		revisions[object] = answer.Header.Revision
		updates.add(due)
	}
}

func measure(c *clientv3.Client) map[string]float64 {
	var updates, events delays
	var over atomic.Bool
	var running sync.WaitGroup
	revisions, revision := list(c)
	watch(c, prefix, revision+1, &events)
	for i := 1; i < resources; i++ {
		watch(connect(), fmt.Sprintf("/registry/resource-%d/", i), revision+1, &events)
	}
	figures, begun := map[string]float64{}, time.Now()
	for caller := 0; caller < callers; caller++ {
		running.Add(1)
		go func(caller int) {
			defer running.Done()
			update(c, caller, revisions, begun, &over, &updates)
		}(caller)
	}
	if *what == "list" {
		time.Sleep(time.Second)
		listed := time.Now()
		list(c)
		figures["list_s"] = time.Since(listed).Seconds()
	} else {
		time.Sleep(time.Duration(*seconds) * time.Second)
	}
	over.Store(true)
	running.Wait()
	figures["rate"] = float64(updates.count()) / time.Since(begun).Seconds()
	for late := time.Now().Add(patience); events.count() != updates.count(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(late) {
			log.Fatalf("%d updates made %d events", updates.count(), events.count())
		}
	}
	figures["p99_ms"], figures["event_p99_ms"] = updates.p99Ms(), events.p99Ms()
	return figures
}

func main() {
	flag.Parse()
	if *objects < callers {
		log.Fatalf("there must be at least %d objects", callers)
	}
	if *what == "load" {
		load(connect())
	} else if err := json.NewEncoder(os.Stdout).Encode(measure(connect())); err != nil {
		log.Fatal(err)
	}
}
