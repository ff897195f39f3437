// victim is a client of etcd's API that behaves. It makes puts and gets at a steady rate, watches what it puts, and
// holds a lock with a short time to live. It prints "ready", runs until its input ends, and prints one line of JSON.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

const (
	prefix     = "victim/"
	keys       = 100
	valueBytes = 256
	rate       = 200 // requests a second; every other one is a put
	lockTTL    = 2   // seconds
	patience   = 30 * time.Second
)

var (
	url  = flag.String("url", "", "the node")
	user = flag.String("user", "", "NAME:PASSWORD")
)

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

type tally struct {
	sync.Mutex
	delays       []time.Duration
	puts, failed int
	cause        string // of the first failure
}

// request counts its delay from the moment at which it was due, so a stall counts for every request that it holds up.
func (t *tally) request(c *clientv3.Client, number int, due time.Time) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	key, isPut := fmt.Sprint(prefix, number/2%keys), number%2 == 0
	var err error
	if isPut {
		_, err = c.Put(ctx, key, strings.Repeat("v", valueBytes))
	} else {
		_, err = c.Get(ctx, key)
	}
	delay := time.Since(due)
	t.Lock()
	defer t.Unlock()
	t.delays = append(t.delays, delay)
	if err != nil {
		if t.failed++; t.failed == 1 {
			t.cause = err.Error()
		}
	} else if isPut {
		t.puts++
	}
}

func (t *tally) percentileMs(share float64) float64 {
	sort.Slice(t.delays, func(i, j int) bool { return t.delays[i] < t.delays[j] })
	return t.delays[int(share*float64(len(t.delays)-1))].Seconds() * 1000
}

func (t *tally) requestUntil(c *clientv3.Client, end <-chan struct{}) {
	var pending sync.WaitGroup
	defer pending.Wait()
	for number, due := 0, time.Now(); ; number, due = number+1, due.Add(time.Second/rate) {
		select {
		case <-end:
			return
		case <-time.After(time.Until(due)):
		}
		pending.Add(1)
		go func(number int, due time.Time) {
			defer pending.Done()
			t.request(c, number, due)
		}(number, due)
	}
}

func countEvents(c *clientv3.Client) *atomic.Int64 {
	var events atomic.Int64
	watch := c.Watch(context.Background(), prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	if created := <-watch; !created.Created {
		log.Fatal("the watch was refused: ", created.Err())
	}
	go func() {
		for response := range watch {
			events.Add(int64(len(response.Events)))
		}
	}()
	return &events
}

// holds asks the store, and also the client's session: a job ends when that gives the lease up.
func holds(c *clientv3.Client, session *concurrency.Session, lock *concurrency.Mutex) bool {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	select {
	case <-session.Done():
		return false
	default:
		return must(c.Txn(ctx).If(lock.IsOwner()).Commit()).Succeeded
	}
}

func main() {
	flag.Parse()
	name, password, _ := strings.Cut(*user, ":")
	c := must(clientv3.New(clientv3.Config{Endpoints: []string{*url}, DialTimeout: patience, Username: name, Password: password}))
	session := must(concurrency.NewSession(c, concurrency.WithTTL(lockTTL)))
	defer session.Close()
	lock := concurrency.NewMutex(session, "victim-lock")
	must(0, lock.Lock(context.Background()))
	events := countEvents(c)

	end := make(chan struct{})
	go func() {
		must(io.Copy(io.Discard, os.Stdin))
		close(end)
	}()
	fmt.Println("ready")
	var t tally
	t.requestUntil(c, end)
	for deadline := time.Now().Add(patience); int(events.Load()) < t.puts && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond)
	}
	missed := t.puts - int(events.Load())
	if missed < 0 { // a put that has failed may still have been applied
		missed = 0
	}
	must(0, json.NewEncoder(os.Stdout).Encode(map[string]any{
		"p50_ms": t.percentileMs(0.5), "p99_ms": t.percentileMs(0.99), "failed": t.failed, "cause": t.cause,
		"missed_events": missed, "holds_lock": holds(c, session, lock),
	}))
}
