// apiload puts one store through the kinds of work that etcd's users have, with etcd's own Go client.
// It prints a line "NAME VALUE UNIT" for each figure. A unit of "/s" is better when higher, any other when lower.
// With -pids, NAME_cpu is the processor time of those processes for one operation. The client's own cost does not limit that figure.
// tests/bench/programs.py builds it.
package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"flag"
	"fmt"
	"math/rand"
	"os"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

var (
	endpoints = flag.String("endpoints", "127.0.0.1:2379", "comma separated")
	keys      = flag.Int("keys", 200000, "objects under /obj/")
	size      = flag.Int("val", 1500, "bytes of an object")
	seconds   = flag.Duration("dur", 6*time.Second, "length of each timed part")
	parts     = flag.String("parts", "fill,basic,list,past,fanout,watches,leases,mutex,delete", "also: steady")
	rates     = flag.String("rates", "1000,2000,4000,6000,8000,10000,13000", "updates a second that steady tries")
	pids      = flag.String("pids", "", "the servers' processes, comma separated")
	pem       = flag.String("cert", "", "for mutual TLS: a file with the client's certificate and its key")
	ctx       = context.Background()
	clients   []*clientv3.Client
	value     string
)

func must(err error) {
	if err != nil {
		fmt.Println("error", err)
		os.Exit(1)
	}
}

func object(i int) string                  { return fmt.Sprintf("/obj/ns-%03d/pod-%08d", i%500, i) }
func client(i int) *clientv3.Client        { return clients[i%len(clients)] }
func say(name string, v float64, u string) { fmt.Printf("%s %.2f %s\n", name, v, u) }
func ms(d time.Duration) float64           { return d.Seconds() * 1000 }
func took(f func()) time.Duration          { t := time.Now(); f(); return time.Since(t) }
func rate(n int, d time.Duration) float64  { return float64(n) / d.Seconds() }
func put(c *clientv3.Client, k, v string) int64 {
	r, err := c.Put(ctx, k, v)
	must(err)
	return r.Header.Revision
}
func get(c *clientv3.Client, k string, o ...clientv3.OpOption) *clientv3.GetResponse {
	r, err := c.Get(ctx, k, o...)
	must(err)
	return r
}

// serverTime is the processor time that the servers have used so far.
func serverTime() (sum time.Duration) {
	for _, pid := range strings.FieldsFunc(*pids, func(r rune) bool { return r == ',' }) {
		stat, err := os.ReadFile("/proc/" + pid + "/stat")
		must(err)
		var user, system time.Duration
		fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
		fmt.Sscan(fields[11]+" "+fields[12], &user, &system)
		sum += (user + system) * 10 * time.Millisecond
	}
	return sum
}

// rated runs f, which returns its number of operations, and reports their rate and cost.
func rated(name string, f func() int) {
	var n int
	before := serverTime()
	d := took(func() { n = f() })
	say(name, rate(n, d), "/s")
	if *pids != "" {
		say(name+"_cpu", ms(serverTime()-before)*1000/float64(n), "us")
	}
}

// counted is each, rated.
func counted(name string, callers, n int, f func(w, i int)) {
	rated(name, func() int { each(callers, n, f); return n })
}

func p99(all []time.Duration) time.Duration {
	sort.Slice(all, func(i, j int) bool { return all[i] < all[j] })
	return all[(len(all)-1)*99/100]
}

// each calls f(caller, i) once for every i below n.
func each(callers, n int, f func(w, i int)) time.Duration {
	var next int64 = -1
	var wg sync.WaitGroup
	t := time.Now()
	for w := 0; w < callers; w++ {
		wg.Add(1)
		go func(w int) {
			defer wg.Done()
			for i := int(atomic.AddInt64(&next, 1)); i < n; i = int(atomic.AddInt64(&next, 1)) {
				f(w, i)
			}
		}(w)
	}
	wg.Wait()
	return time.Since(t)
}

// timed repeats f in a closed loop, and reports its rate.
func timed(name string, callers int, f func(w int)) {
	var n int64
	stop := time.Now().Add(*seconds)
	rated(name, func() int {
		each(callers, callers, func(_, w int) {
			for time.Now().Before(stop) {
				f(w)
				atomic.AddInt64(&n, 1)
			}
		})
		return int(n)
	})
}

// beside runs f, and reports the longest wait of another client's small put and get meanwhile.
func beside(name string, f func()) {
	var done int32
	worst := make(chan time.Duration)
	go func() {
		var w time.Duration
		for atomic.LoadInt32(&done) == 0 {
			d := took(func() {
				for try := 0; ; try++ {
					if _, err := client(1).Put(ctx, "/bystander", "x"); err == nil {
						break
					} else if try == 200 {
						must(err)
					}
					time.Sleep(50 * time.Millisecond)
				}
				get(client(1), "/bystander")
			})
			if d > w {
				w = d
			}
			time.Sleep(5 * time.Millisecond)
		}
		worst <- w
	}()
	before := serverTime()
	say(name, ms(took(f)), "ms")
	if *pids != "" {
		say(name+"_cpu", ms(serverTime()-before), "ms")
	}
	atomic.StoreInt32(&done, 1)
	say(name+"_bystander", ms(<-worst), "ms")
}

func fill() {
	batch := func(w, b int) {
		var ops []clientv3.Op
		for i := b * 100; i < b*100+100; i++ {
			ops = append(ops, clientv3.OpPut(object(i), value))
		}
		for try := 0; ; try++ {
			if _, err := client(w).Txn(ctx).Then(ops...).Commit(); err == nil {
				return
			} else if try == 20 {
				must(err)
			}
			time.Sleep(500 * time.Millisecond)
		}
	}
	rated("fill", func() int { each(8, *keys/100, batch); return *keys })
}

func basic() {
	timed("put_64", 64, func(w int) { put(client(w), object(rand.Intn(*keys)), value) })
	timed("get_64", 64, func(w int) { get(client(w), object(rand.Intn(*keys))) })
	timed("put_1", 1, func(w int) { put(client(w), object(rand.Intn(*keys)), value) })
	timed("get_1", 1, func(w int) { get(client(w), object(rand.Intn(*keys))) })
}

// pages lists all objects as Kubernetes does: at one revision, each page with the count of the rest.
func pages(limit, revision int64) {
	from, n := "/obj/", 0
	for {
		r := get(client(0), from, clientv3.WithRange("/obj0"), clientv3.WithLimit(limit), clientv3.WithRev(revision))
		if n += len(r.Kvs); !r.More {
			break
		}
		if from = string(r.Kvs[len(r.Kvs)-1].Key) + "\x00"; revision == 0 {
			revision = r.Header.Revision
		}
	}
	if n != *keys {
		must(fmt.Errorf("listed %d of %d", n, *keys))
	}
}

func list() {
	beside("list_pages_10000", func() { pages(10000, 0) })
	beside("list_pages_500", func() { pages(500, 0) })
	beside("list_whole", func() { pages(0, 0) })
	beside("list_keys", func() { get(client(0), "/obj/", clientv3.WithPrefix(), clientv3.WithKeysOnly()) })
	beside("newest_of_all", func() { get(client(0), "/obj/", clientv3.WithLastRev()...) })
	timed("count_all", 4, func(w int) { get(client(w), "/obj/", clientv3.WithPrefix(), clientv3.WithCountOnly()) })
	timed("first_page", 4, func(w int) { get(client(w), "/obj/", clientv3.WithPrefix(), clientv3.WithLimit(500)) })
	timed("list_namespace", 4, func(w int) { get(client(w), fmt.Sprintf("/obj/ns-%03d/", rand.Intn(500)), clientv3.WithPrefix()) })
}

func await(ch clientv3.WatchChan, events int) {
	for events > 0 {
		r := <-ch
		must(r.Err())
		events -= len(r.Events)
	}
}

// past reads and watches from 100,000 revisions ago.
func past() {
	const n = 100000
	then := put(client(0), "/mark", "then")
	each(64, n, func(w, _ int) { put(client(w), object(rand.Intn(*keys)), value) })
	put(client(0), "/mark", "now")
	timed("past_get", 16, func(w int) { get(client(w), object(rand.Intn(*keys)), clientv3.WithRev(then)) })
	timed("past_namespace", 4, func(w int) {
		get(client(w), fmt.Sprintf("/obj/ns-%03d/", rand.Intn(500)), clientv3.WithPrefix(), clientv3.WithRev(then))
	})
	beside("past_pages_10000", func() { pages(10000, then) })
	c, cancel := context.WithCancel(ctx)
	defer cancel()
	beside("catch_up_all", func() {
		await(client(0).Watch(c, "/obj/", clientv3.WithPrefix(), clientv3.WithRev(then+1), clientv3.WithPrevKV()), n)
	})
	beside("catch_up_100_keys", func() {
		each(100, 100, func(w, _ int) { await(client(w).Watch(c, "/mark", clientv3.WithRev(then+1)), 1) })
	})
}

func opened(c context.Context, w int, key string) clientv3.WatchChan {
	ch := client(w).Watch(c, key, clientv3.WithCreatedNotify())
	<-ch
	return ch
}

func fanout() {
	const watchers, puts = 1000, 500
	c, cancel := context.WithCancel(ctx)
	defer cancel()
	chans := make([]clientv3.WatchChan, watchers)
	each(8, watchers, func(_, i int) { chans[i] = opened(c, i, "/fan") })
	go each(4, puts, func(w, _ int) { put(client(w), "/fan", value[:200]) })
	rated("fanout_events", func() int {
		each(watchers, watchers, func(_, i int) { await(chans[i], puts) })
		return watchers * puts
	})
}

func watches() {
	const n = 20000
	c, cancel := context.WithCancel(ctx)
	defer cancel()
	counted("watch_create", 32, n, func(w, i int) { opened(c, w, fmt.Sprintf("/idle/%d", i)) })
	timed("put_64_beside_watches", 64, func(w int) { put(client(w), object(rand.Intn(*keys)), value) })
}

func leases() {
	const n = 20000
	ids := make([]clientv3.LeaseID, n)
	grant := func(w, i int, ttl int64) {
		l, err := client(w).Grant(ctx, ttl)
		must(err)
		_, err = client(w).Put(ctx, fmt.Sprintf("/svc/%d", i), "up", clientv3.WithLease(l.ID))
		must(err)
		ids[i] = l.ID
	}
	counted("lease_register", 64, n, func(w, i int) { grant(w, i, 600) })
	timed("lease_renew", 64, func(w int) { _, err := client(w).KeepAliveOnce(ctx, ids[rand.Intn(n)]); must(err) })
	counted("lease_revoke", 64, n, func(w, i int) { _, err := client(w).Revoke(ctx, ids[i]); must(err) })
	each(64, n, func(w, i int) { grant(w, i, 5) })
	say("lease_expiry_lag", ms(took(func() {
		for get(client(0), "/svc/", clientv3.WithPrefix(), clientv3.WithCountOnly()).Count > 0 {
			time.Sleep(50 * time.Millisecond)
		}
	})-5*time.Second), "ms")
}

func mutex() {
	var locks [16]*concurrency.Mutex
	for w := range locks {
		s, err := concurrency.NewSession(client(w))
		must(err)
		defer s.Close()
		locks[w] = concurrency.NewMutex(s, "/lock")
	}
	timed("mutex_handover", len(locks), func(w int) { must(locks[w].Lock(ctx)); must(locks[w].Unlock(ctx)) })
}

func remove() {
	beside("compact", func() {
		_, err := client(0).Compact(ctx, put(client(0), "/mark", "end"), clientv3.WithCompactPhysical())
		must(err)
	})
	beside("delete_all", func() { _, err := client(0).Delete(ctx, "/obj/", clientv3.WithPrefix()); must(err) })
}

// steady is a large Kubernetes cluster: 50,000 nodes renew their Lease objects by Txn at a fixed rate, one update in twenty is
// an object's, and each kind is watched with prev_kv. A time counts from when the update was due, so a stall is not hidden.
func steady() {
	const nodes = 50000
	mod := make([]int64, nodes)
	name := func(i int) string { return fmt.Sprintf("/leases/node-%06d", i) }
	each(64, nodes, func(w, i int) { mod[i] = put(client(w), name(i), value[:500]) })
	for _, prefix := range []string{"/leases/", "/obj/"} {
		go func(ch clientv3.WatchChan) {
			for r := range ch {
				must(r.Err())
			}
		}(client(0).Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithPrevKV()))
	}
	for _, word := range strings.Split(*rates, ",") {
		var perSecond int
		fmt.Sscan(word, &perSecond)
		n := perSecond * int(seconds.Seconds())
		times, begin := make([]time.Duration, n), time.Now()
		var failed int64
		before := serverTime()
		each(512, n, func(w, i int) {
			due := begin.Add(time.Duration(i) * time.Second / time.Duration(perSecond))
			time.Sleep(time.Until(due))
			var err error
			if k := name(i % nodes); i%20 == 0 {
				_, err = client(w).Put(ctx, object(rand.Intn(*keys)), value)
			} else if r, e := client(w).Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(k), "=", mod[i%nodes])).
				Then(clientv3.OpPut(k, value[:500])).Else(clientv3.OpGet(k)).Commit(); e == nil {
				mod[i%nodes] = r.Header.Revision
			} else {
				err = e
			}
			if err != nil {
				atomic.AddInt64(&failed, 1)
			}
			times[i] = time.Since(due)
		})
		say(fmt.Sprintf("steady_%d_p99", perSecond), ms(p99(times)), "ms")
		if *pids != "" {
			say(fmt.Sprintf("steady_%d_cpu", perSecond), ms(serverTime()-before)*1000/float64(n), "us")
		}
		say(fmt.Sprintf("steady_%d_failed", perSecond), float64(failed), "updates")
		if p99(times) > 3*time.Second {
			return
		}
	}
}

func main() {
	flag.Parse()
	var secure *tls.Config
	if *pem != "" {
		pair, err := tls.LoadX509KeyPair(*pem, *pem)
		must(err)
		secure = &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true} // the benchmark has started the store itself
	}
	for i := 0; i < 4; i++ {
		c, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(*endpoints, ","), DialTimeout: 5 * time.Second, TLS: secure})
		must(err)
		clients = append(clients, c)
	}
	noise := make([]byte, *size)
	rand.Read(noise)
	value = string(noise)
	all := map[string]func(){"fill": fill, "basic": basic, "list": list, "past": past, "fanout": fanout, "watches": watches,
		"leases": leases, "mutex": mutex, "delete": remove, "steady": steady}
	for _, p := range strings.Split(*parts, ",") {
		all[p]()
	}
}
