// neighbour is a client that takes all that it can get, from an address of its own. It prints one line of JSON at the
// end. It speaks gRPC by hand, so that it can drop large responses without decoding them, and can read slowly or not at all.
package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"math/rand"
	"net"
	"net/http"
	"os"
	"sort"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"golang.org/x/net/http2"
)

const (
	address        = "127.0.0.2"
	connections    = 20
	smallBytes     = 256
	largeBytes     = 1400000
	unreadRenewals = 1000 // on one stream
	bodyMembers    = 190000
	reopenPause    = 5 * time.Second // before a stream that was ended is opened again
	patience       = 2 * time.Minute // for the calls that are under way at the end
)

var (
	url      = flag.String("url", "", "the node")
	consul   = flag.String("consul", "", "its listener for Consul's API")
	what     = flag.String("what", "", "a name in the table of behaviours")
	callers  = flag.Int("callers", 1, "each makes one call after the other")
	seconds  = flag.Int("seconds", 8, "after which no further call begins; 0: each caller makes one")
	prefix   = flag.String("prefix", "", "of the keys, which end in eight digits")
	keys     = flag.Int("keys", 1, "how many there are")
	revision = flag.Int64("revision", 0, "a past one")
	noise    = make([]byte, largeBytes)
)

// A behaviour's call is repeated. If it is endless, it is cancelled when the time is over, and that is no failure.
type behaviour struct {
	call    func(ctx context.Context, c *http.Client) error
	endless bool
}

var behaviours = map[string]behaviour{
	"put":       {call: putOf(smallBytes)},
	"large-put": {call: putOf(largeBytes)},
	"get":       {call: get},
	"list":      {call: list},
	"slow-list": {call: listSlowly, endless: true},
	"resume":    {call: resume, endless: true},
	"past":      {call: readPast},
	"silent":    {call: staySilent, endless: true},
	"unread":    {call: leaveUnread, endless: true},
	"costly":    {call: sendCostlyBody},
	"delete":    {call: deleteAll},
}

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

// --- gRPC ---

func dial(ctx context.Context, network, to string) (net.Conn, error) {
	return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(address)}}).DialContext(ctx, network, to)
}

// connect returns a client that dials again whenever its connections have no room for a further stream.
func connect() *http.Client {
	plain := func(network, to string, _ *tls.Config) (net.Conn, error) {
		return dial(context.Background(), network, to)
	}
	return &http.Client{Transport: &http2.Transport{AllowHTTP: true, DialTLS: plain}}
}

type message interface{ Marshal() ([]byte, error) }

func frame(m message) []byte {
	encoded := must(m.Marshal())
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(encoded))), encoded...)
}

// open begins a call, and returns when the head of the response has come.
func open(ctx context.Context, c *http.Client, method string, body io.Reader) (*http.Response, error) {
	request := must(http.NewRequestWithContext(ctx, "POST", *url+"/etcdserverpb."+method, body))
	request.Header = http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"}}
	return c.Do(request)
}

// statusOf needs a response that has been read to its end.
func statusOf(r *http.Response) error {
	if r.Trailer.Get("Grpc-Status")+r.Header.Get("Grpc-Status") == "0" {
		return nil
	}
	return errors.New(r.Trailer.Get("Grpc-Message") + r.Header.Get("Grpc-Message"))
}

func unary(ctx context.Context, c *http.Client, method string, m message) error {
	response, err := open(ctx, c, method, bytes.NewReader(frame(m)))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if _, err = io.Copy(io.Discard, response.Body); err != nil {
		return err
	}
	return statusOf(response)
}

// silence is the rest of a stream that its client keeps open.
type silence struct{ context.Context }

func (s silence) Read([]byte) (int, error) {
	<-s.Done()
	return 0, s.Err()
}

// stream sends these bytes, keeps the stream open, and gives the response to read.
func stream(ctx context.Context, c *http.Client, method string, sent []byte, read func(*http.Response) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	response, err := open(ctx, c, method, io.MultiReader(bytes.NewReader(sent), silence{ctx}))
	if err != nil {
		return err
	}
	return read(response)
}

func pause(ctx context.Context, length time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(length):
	}
}

// --- legal neighbours ---

func anyKey() []byte {
	return fmt.Appendf(nil, "%s%08d", *prefix, rand.Intn(*keys))
}

func everything() (key, end []byte) {
	return []byte(*prefix), []byte(clientv3.GetPrefixRangeEnd(*prefix))
}

func putOf(size int) func(context.Context, *http.Client) error {
	return func(ctx context.Context, c *http.Client) error {
		key := fmt.Appendf(nil, "neighbour/%d/%d", size, rand.Intn(*callers))
		return unary(ctx, c, "KV/Put", &pb.PutRequest{Key: key, Value: noise[:size]})
	}
}

func get(ctx context.Context, c *http.Client) error {
	return unary(ctx, c, "KV/Range", &pb.RangeRequest{Key: anyKey()})
}

func list(ctx context.Context, c *http.Client) error {
	key, end := everything()
	return unary(ctx, c, "KV/Range", &pb.RangeRequest{Key: key, RangeEnd: end})
}

func listSlowly(ctx context.Context, c *http.Client) error {
	key, end := everything()
	response, err := open(ctx, c, "KV/Range", bytes.NewReader(frame(&pb.RangeRequest{Key: key, RangeEnd: end})))
	for ; err == nil; pause(ctx, time.Second) {
		if _, err = io.ReadFull(response.Body, make([]byte, 1)); err == io.EOF {
			return statusOf(response)
		} else if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return err
}

// resume watches everything from the first revision, until it has had about one event for each key.
func resume(ctx context.Context, c *http.Client) error {
	key, end := everything()
	create := &pb.WatchCreateRequest{Key: key, RangeEnd: end, StartRevision: 1}
	sent := frame(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	return stream(ctx, c, "Watch/Watch", sent, func(r *http.Response) error {
		_, err := io.CopyN(io.Discard, r.Body, int64(*keys)*1024)
		return err
	})
}

// nested makes a Txn of Txns, which may have more operations than one alone.
func nested(txns, operations int, operation func(txn, number int) *pb.RequestOp) *pb.TxnRequest {
	var outer pb.TxnRequest
	for i := 0; i < txns; i++ {
		var inner pb.TxnRequest
		for j := 0; j < operations; j++ {
			inner.Success = append(inner.Success, operation(i, j))
		}
		outer.Success = append(outer.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &inner}})
	}
	return &outer
}

func readPast(ctx context.Context, c *http.Client) error {
	return unary(ctx, c, "KV/Txn", nested(10, 100, func(int, int) *pb.RequestOp {
		read := &pb.RangeRequest{Key: anyKey(), Revision: *revision}
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: read}}
	}))
}

func deleteAll(ctx context.Context, c *http.Client) error {
	key, end := everything()
	return unary(ctx, c, "KV/DeleteRange", &pb.DeleteRangeRequest{Key: key, RangeEnd: end})
}

// --- strangers, who do not mind being refused ---

func staySilent(ctx context.Context, c *http.Client) error {
	_ = stream(ctx, c, "Watch/Watch", nil, func(r *http.Response) error {
		_, err := io.Copy(io.Discard, r.Body)
		return err
	})
	pause(ctx, reopenPause)
	return nil
}

var renewals = bytes.Repeat(frame(&pb.LeaseKeepAliveRequest{}), unreadRenewals)

func leaveUnread(ctx context.Context, c *http.Client) error {
	_ = stream(ctx, c, "Lease/LeaseKeepAlive", renewals, func(*http.Response) error {
		<-ctx.Done()
		return nil
	})
	pause(ctx, reopenPause)
	return nil
}

// The bodies that cost a node most for their size. They are made once.
var nestedTxn, wideObject []byte
var makeBodies sync.Once
var poster = &http.Client{Transport: &http.Transport{DialContext: dial, MaxIdleConnsPerHost: connections}}

func makeCostlyBodies() {
	nestedTxn = frame(nested(64, 64, func(txn, number int) *pb.RequestOp {
		put := &pb.PutRequest{Key: []byte{byte(txn), byte(number)}}
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}}
	}))
	var members strings.Builder
	for i := 0; i < bodyMembers; i++ {
		fmt.Fprintf(&members, `"%x":0,`, i)
	}
	wideObject = []byte("{" + members.String() + `"0":0}`)
}

func sendCostlyBody(ctx context.Context, c *http.Client) error {
	makeBodies.Do(makeCostlyBodies)
	send := func(method, to string) (*http.Response, error) {
		return poster.Do(must(http.NewRequestWithContext(ctx, method, to, bytes.NewReader(wideObject))))
	}
	var response *http.Response
	var err error
	switch rand.Intn(3) {
	case 0:
		response, err = open(ctx, c, "KV/Txn", bytes.NewReader(nestedTxn))
	case 1:
		response, err = send("POST", *url+"/v3/kv/range")
	default:
		response, err = send("PUT", *consul+"/v1/session/create")
	}
	if err == nil {
		_, _ = io.Copy(io.Discard, response.Body)
		response.Body.Close()
	}
	return nil
}

// --- the load ---

type tally struct {
	sync.Mutex
	delays []time.Duration // of the calls that have succeeded
	failed int
	cause  string // of the first failure
}

func (t *tally) repeat(ctx context.Context, b behaviour, c *http.Client, end time.Time) {
	for again := true; again; again = time.Now().Before(end) {
		begun := time.Now()
		err := b.call(ctx, c)
		t.Lock()
		if err == nil {
			t.delays = append(t.delays, time.Since(begun))
		} else if !b.endless || ctx.Err() == nil {
			if t.failed++; t.failed == 1 {
				t.cause = err.Error()
			}
		}
		t.Unlock()
	}
}

func (t *tally) p99Ms() float64 {
	if len(t.delays) == 0 {
		return 0
	}
	sort.Slice(t.delays, func(i, j int) bool { return t.delays[i] < t.delays[j] })
	return t.delays[len(t.delays)*99/100].Seconds() * 1000
}

func main() {
	flag.Parse()
	b, known := behaviours[*what]
	if !known {
		log.Fatalf("there is no behaviour %q", *what)
	}
	rand.Read(noise)
	begun := time.Now()
	end := begun.Add(time.Duration(*seconds) * time.Second)
	deadline := end
	if !b.endless {
		deadline = end.Add(patience)
	}
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()

	var t tally
	var running sync.WaitGroup
	clients := make([]*http.Client, connections)
	for i := range clients {
		clients[i] = connect()
	}
	for i := 0; i < *callers; i++ {
		running.Add(1)
		go func(c *http.Client) {
			defer running.Done()
			t.repeat(ctx, b, c, end)
		}(clients[i%connections])
	}
	running.Wait()
	must(0, json.NewEncoder(os.Stdout).Encode(map[string]any{
		"rate": float64(len(t.delays)) / time.Since(begun).Seconds(), "p99_ms": t.p99Ms(), "failed": t.failed, "cause": t.cause,
	}))
}
