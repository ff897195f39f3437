// concurrency contends for a Mutex, an Election and accounts under STM, with the package concurrency of etcd's client.
// For each line of its input it prints its counts as a line of JSON. When its input ends, it checks the store and ends.
// A broken guarantee ends it with status 1.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"math/rand"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

const (
	contenders = 3
	accounts   = 5
	balance    = 100
	patience   = time.Minute
	hold       = 20 * time.Millisecond
)

var (
	ctx      = context.Background()
	stopping int32
	failures int64
)

// A tenure follows who has a Mutex or leads an Election. All contenders are in this process, so it sees two at once.
type tenure struct {
	name     string
	holders  int32
	revision int64 // at which the key of the last holder was created
	count    int64
}

func (t *tenure) hold(client *clientv3.Client, key string) {
	if atomic.AddInt32(&t.holders, 1) != 1 {
		log.Fatalf("%s has two holders", t.name)
	}
	time.Sleep(hold)
	var first *clientv3.GetResponse
	insist(func() (err error) {
		first, err = client.Get(ctx, t.name+"/", clientv3.WithFirstCreate()...)
		return err
	})
	if len(first.Kvs) != 1 || string(first.Kvs[0].Key) != key {
		log.Fatalf("%s holds %s, but the first key is %v", key, t.name, first.Kvs)
	}
	if created := first.Kvs[0].CreateRevision; atomic.SwapInt64(&t.revision, created) >= created {
		log.Fatalf("%s went to revision %d out of turn", t.name, created)
	}
	atomic.AddInt64(&t.count, 1)
	atomic.AddInt32(&t.holders, -1)
}

// insist repeats a call until it succeeds.
func insist(call func() error) {
	deadline := time.Now().Add(patience)
	for err := call(); err != nil; err = call() {
		if time.Now().After(deadline) {
			log.Fatal(err)
		}
		log.Print(err)
		atomic.AddInt64(&failures, 1)
		time.Sleep(hold)
	}
}

func lock(session *concurrency.Session, t *tenure) {
	mutex := concurrency.NewMutex(session, t.name)
	insist(func() error { return mutex.Lock(ctx) })
	t.hold(session.Client(), mutex.Key())
	insist(func() error { return mutex.Unlock(ctx) })
}

func lead(session *concurrency.Session, t *tenure) {
	election := concurrency.NewElection(session, t.name)
	insist(func() error { return election.Campaign(ctx, "elected") })
	key, revision := election.Key(), election.Rev()
	insist(func() error { return election.Proclaim(ctx, "proclaimed") })
	t.hold(session.Client(), key)
	// Resign forgets the key even if it fails.
	insist(func() error { return concurrency.ResumeElection(session, t.name, key, revision).Resign(ctx) })
}

func account(n int) string { return fmt.Sprint("accounts/", n) }

func number(text string) int {
	n, err := strconv.Atoi(text)
	if err != nil {
		log.Fatal(err)
	}
	return n
}

// transfer moves money and records that this is transfer number `serial` of its session. A repetition sees that record.
func transfer(session *concurrency.Session, serial int) {
	from, amount, record := rand.Intn(accounts), rand.Intn(balance), fmt.Sprint("transfers/", session.Lease())
	to := (from + 1 + rand.Intn(accounts-1)) % accounts
	apply := func(s concurrency.STM) error {
		sum := 0
		for n := 0; n < accounts; n++ {
			sum += number(s.Get(account(n)))
		}
		last := number("0" + s.Get(record))
		if sum != accounts*balance || (last != serial-1 && last != serial) {
			log.Fatalf("transfer %d sees a sum of %d, and %d as the last transfer", serial, sum, last)
		}
		if last < serial {
			s.Put(account(from), strconv.Itoa(number(s.Get(account(from)))-amount))
			s.Put(account(to), strconv.Itoa(number(s.Get(account(to)))+amount))
			s.Put(record, strconv.Itoa(serial))
		}
		return nil
	}
	insist(func() error {
		_, err := concurrency.NewSTM(session.Client(), apply)
		return err
	})
	time.Sleep(hold)
}

func connect() *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(os.Args[1], ",")})
	if err != nil {
		log.Fatal(err)
	}
	return client
}

// contend repeats a round, with a client and a session of its own. The session must outlive every fault.
func contend(group *sync.WaitGroup, round func(*concurrency.Session, int)) {
	defer group.Done()
	session, err := concurrency.NewSession(connect(), concurrency.WithTTL(10))
	if err != nil {
		log.Fatal(err)
	}
	for serial := 1; atomic.LoadInt32(&stopping) == 0; serial++ {
		round(session, serial)
	}
	select {
	case <-session.Done():
		log.Fatal("a session has expired")
	default:
	}
}

func sumOf(client *clientv3.Client, prefix string) (sum int) {
	response, err := client.Get(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		log.Fatal(err)
	}
	for _, kv := range response.Kvs {
		sum += number(string(kv.Value))
	}
	return sum
}

func main() {
	client := connect()
	for n := 0; n < accounts; n++ {
		if _, err := client.Put(ctx, account(n), strconv.Itoa(balance)); err != nil {
			log.Fatal(err)
		}
	}
	var group sync.WaitGroup
	var transfers int64
	mutex, election := &tenure{name: "mutex"}, &tenure{name: "election"}
	for n := 0; n < contenders; n++ {
		group.Add(3)
		go contend(&group, func(s *concurrency.Session, _ int) { lock(s, mutex) })
		go contend(&group, func(s *concurrency.Session, _ int) { lead(s, election) })
		go contend(&group, func(s *concurrency.Session, serial int) { transfer(s, serial); atomic.AddInt64(&transfers, 1) })
	}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		json.NewEncoder(os.Stdout).Encode(map[string]int64{
			"locks":     atomic.LoadInt64(&mutex.count),
			"elections": atomic.LoadInt64(&election.count),
			"transfers": atomic.LoadInt64(&transfers),
			"failures":  atomic.LoadInt64(&failures),
		})
	}
	atomic.StoreInt32(&stopping, 1)
	group.Wait()
	if money, recorded := sumOf(client, "accounts/"), sumOf(client, "transfers/"); money != accounts*balance || recorded != int(transfers) {
		log.Fatalf("the accounts have %d, and %d of %d transfers are recorded", money, recorded, transfers)
	}
}
