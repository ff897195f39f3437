// bulk loads a store by batches, or reads it in pages. It does the same work for Holdfast (HTTP) and for etcd (gRPC),
// and prints one line of JSON. The keys are those that wrk.lua and etcdload ask for.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const (
	letters   = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
	poolBytes = 16 << 20
	pageKeys  = 500
	patience  = time.Minute // for one request, and for the retries of one batch
	pause     = 50 * time.Millisecond
)

var (
	store   = flag.String("store", "holdfast", "holdfast or etcd")
	url     = flag.String("url", "", "of the leader")
	what    = flag.String("what", "load", "load or pages")
	keys    = flag.Int("keys", 10000, "number of keys")
	size    = flag.Int("size", 256, "bytes of a value")
	batch   = flag.Int("batch", 100, "keys in a request of the load")
	callers = flag.Int("callers", 4, "each has a connection")
	seconds = flag.Int("seconds", 5, "of reading pages")

	pool             string
	requests, failed atomic.Int64
)

// A client belongs to one caller. Both methods take `count` keys from the number `first` on.
type client interface {
	put(first, count int) error
	list(first, count int) error
}

func min(a, b int) int {
	if a < b {
		return a
	}
	return b
}

// Values are overlapping slices of random text, so they differ and cost nothing to make.
func valueOf(key int) string {
	at := key * 7919 % poolBytes
	return pool[at : at+*size]
}

func makePool() string {
	text := make([]byte, poolBytes+*size)
	rand.Read(text)
	for i, b := range text {
		text[i] = letters[int(b)%len(letters)]
	}
	return string(text)
}

type holdfast struct {
	http   http.Client
	answer bytes.Buffer
}

func (h *holdfast) take(response *http.Response, err error) error {
	if err != nil {
		return err
	}
	defer response.Body.Close()
	h.answer.Reset()
	if _, err = h.answer.ReadFrom(response.Body); err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, bytes.TrimSpace(h.answer.Bytes()))
	}
	return err
}

func (h *holdfast) put(first, count int) error {
	body := append(make([]byte, 0, count*(*size+64)), '[')
	for key := first; key < first+count; key++ {
		body = fmt.Appendf(body, `{"put":{"key":"bench/%08d","value":"`, key)
		body = append(append(body, valueOf(key)...), `"}},`...)
	}
	body[len(body)-1] = ']'
	return h.take(h.http.Post(*url+"/v1/batch", "application/json", bytes.NewReader(body)))
}

// An answer ends at 2 MiB, so a page of large values takes several requests.
func (h *holdfast) list(first, count int) error {
	for end := first + count; first < end; {
		if err := h.take(h.http.Get(fmt.Sprintf("%s/v1/kv?from=bench/%08d&limit=%d", *url, first, end-first))); err != nil {
			return err
		}
		const before = `"key":"bench/`
		answer := h.answer.Bytes()
		at := bytes.LastIndex(answer, []byte(before))
		if at < 0 {
			return fmt.Errorf("there are no keys from %d on", first)
		}
		last, err := strconv.Atoi(string(answer[at+len(before):][:8]))
		if err != nil || last < first || last >= end {
			return fmt.Errorf("a page from key %d ends at key %d", first, last)
		}
		first = last + 1
	}
	return nil
}

type etcd struct{ *clientv3.Client }

func (e etcd) put(first, count int) error {
	steps := make([]clientv3.Op, count)
	for i := range steps {
		steps[i] = clientv3.OpPut(fmt.Sprintf("key-%08d", first+i), valueOf(first+i))
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	_, err := e.Txn(ctx).Then(steps...).Commit()
	return err
}

func (e etcd) list(first, count int) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	page, err := e.Get(ctx, fmt.Sprintf("key-%08d", first), clientv3.WithFromKey(), clientv3.WithLimit(int64(count)))
	if err == nil && len(page.Kvs) != count {
		err = fmt.Errorf("a page from key %d has %d keys", first, len(page.Kvs))
	}
	return err
}

func connect() client {
	if *store == "holdfast" {
		return &holdfast{http: http.Client{Transport: &http.Transport{DisableCompression: true}, Timeout: patience}}
	}
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{*url}})
	if err != nil {
		log.Fatal(err)
	}
	return etcd{c}
}

// Counts a request. It prints the first error, and pauses after each.
func succeeded(err error) bool {
	requests.Add(1)
	if err != nil {
		if failed.Add(1) == 1 {
			log.Printf("%s, %s: %v", *store, *what, err)
		}
		time.Sleep(pause)
	}
	return err == nil
}

func load(c client, taken *atomic.Int64) {
	for {
		first := int(taken.Add(int64(*batch))) - *batch
		if first >= *keys {
			return
		}
		for begun := time.Now(); !succeeded(c.put(first, min(*batch, *keys-first))); {
			if time.Since(begun) > patience {
				log.Fatalf("%s has refused a batch for %v", *store, patience)
			}
		}
	}
}

func readPages(c client, end time.Time) {
	count := min(pageKeys, *keys)
	for time.Now().Before(end) {
		succeeded(c.list(rand.Intn(*keys-count+1), count))
	}
}

func main() {
	flag.Parse()
	log.SetFlags(0)
	pool = makePool()
	rand.Seed(time.Now().UnixNano())
	var running sync.WaitGroup
	var taken atomic.Int64
	begun := time.Now()
	for i := 0; i < *callers; i++ {
		running.Add(1)
		go func() {
			defer running.Done()
			if *what == "load" {
				load(connect(), &taken)
			} else {
				readPages(connect(), begun.Add(time.Duration(*seconds)*time.Second))
			}
		}()
	}
	running.Wait()
	line, _ := json.Marshal(map[string]any{"requests": requests.Load(), "errors": failed.Load(), "seconds": time.Since(begun).Seconds()})
	fmt.Println(string(line))
}
