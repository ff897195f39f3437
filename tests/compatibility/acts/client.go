// client holds a watch, a lease and a Mutex with etcd's Go client. It reads its settings as a line of JSON, and prints "started".
// Each further line has new settings, and it answers with what it sees.
package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"reflect"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
	"go.etcd.io/etcd/pkg/transport"
)

const (
	patience = 30 * time.Second
	ttl      = 3600
	marks    = "/service/db/marks/"
)

type settings struct {
	Endpoints       []string
	User, Password  string
	CA, Certificate string
	Lock            string
	Mark            string // the value of the last event to wait for
	OnlyStreams     bool   // it makes no call that it could repeat a hundred times
}

type holder struct {
	client *clientv3.Client
	watch  chan clientv3.WatchResponse
	ended  string
	mark   string
	mutex  *concurrency.Mutex
	lease  clientv3.LeaseID
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// verdict gives a call the usual deadline, and returns its error or "ok".
func verdict(call func(context.Context) error) string {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := call(ctx); err != nil {
		return err.Error()
	}
	return "ok"
}

func start(s settings) *holder {
	var secure *tls.Config
	var err error
	if s.CA != "" {
		secure, err = transport.TLSInfo{CertFile: s.Certificate, KeyFile: s.Certificate, TrustedCAFile: s.CA}.ClientConfig()
		must(err)
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: s.Endpoints, Username: s.User, Password: s.Password, TLS: secure, DialTimeout: patience})
	must(err)
	session, err := concurrency.NewSession(client, concurrency.WithTTL(ttl))
	must(err)
	h := &holder{client: client, mutex: concurrency.NewMutex(session, s.Lock), mark: s.Mark, watch: make(chan clientv3.WatchResponse, 100)}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	must(h.mutex.Lock(ctx))
	lease, err := client.Grant(ctx, ttl)
	must(err)
	h.lease = lease.ID
	watch := client.Watch(client.Ctx(), marks, clientv3.WithPrefix(), clientv3.WithRev(lease.Revision+1), clientv3.WithCreatedNotify())
	created := <-watch
	must(created.Err())
	// The client drops the error that ends a watch unless somebody takes it at once.
	go func() {
		for response := range watch {
			h.watch <- response
		}
		close(h.watch)
	}()
	return h
}

// events returns the values since its last call, up to the mark or to the end of the watch.
func (h *holder) events(mark string) (values []string) {
	silence := time.After(patience)
	for h.ended == "" && h.mark != mark {
		select {
		case response, open := <-h.watch:
			if !open || response.Err() != nil {
				h.ended = fmt.Sprint("ended: ", response.Err())
			}
			for _, event := range response.Events {
				h.mark = string(event.Kv.Value)
				values = append(values, h.mark)
			}
		case <-silence:
			h.ended = "silent"
		}
	}
	if h.ended != "" {
		values = append(values, h.ended)
	}
	return values
}

// renew sends a renewal on the stream of the session now. The session's own would be due only after a third of its time to live.
func (h *holder) renew(ctx context.Context) error {
	responses, err := h.client.KeepAlive(ctx, h.lease)
	if err == nil && <-responses == nil {
		return fmt.Errorf("not renewed")
	}
	return err
}

func (h *holder) holds(ctx context.Context) error {
	response, err := h.client.Txn(ctx).If(h.mutex.IsOwner()).Commit()
	if err == nil && !response.Succeeded {
		return fmt.Errorf("lost")
	}
	return err
}

func (h *holder) write(ctx context.Context) error {
	_, err := h.client.Put(ctx, "/service/go", h.mark, clientv3.WithLease(h.lease))
	return err
}

func main() {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	var s settings
	must(input.Decode(&s))
	h := start(s)
	must(output.Encode("started"))
	for s = (settings{}); input.Decode(&s) == nil; s = (settings{}) {
		h.client.Password = s.Password
		if !reflect.DeepEqual(s.Endpoints, h.client.Endpoints()) {
			h.client.SetEndpoints(s.Endpoints...)
		}
		if s.Mark == "" {
			must(output.Encode("told"))
			continue
		}
		seen := map[string]any{"events": h.events(s.Mark), "lease": verdict(h.renew)}
		// These come last, because they may log in again.
		if !s.OnlyStreams {
			seen["lock"], seen["write"] = verdict(h.holds), verdict(h.write)
		}
		must(output.Encode(seen))
	}
}
