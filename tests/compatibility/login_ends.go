// login_ends holds a Mutex and watches a key, as the user app, with etcd's client. A second session waits in the service Lock, and
// a call of Observe runs. Each line of its input is the password that it knows from then on. It answers with a line of JSON.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"log"
	"os"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
	"go.etcd.io/etcd/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc/status"
)

const leaseSeconds = 20

var (
	ctx   = context.Background()
	mutex sync.Mutex
	seen  = map[string]string{"session": "alive", "lock": "waits", "observe": "runs"}
)

func note(what, state string) {
	mutex.Lock()
	defer mutex.Unlock()
	seen[what] = state
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func newSession(client *clientv3.Client) *concurrency.Session {
	session, err := concurrency.NewSession(client, concurrency.WithTTL(leaseSeconds))
	must(err)
	go func() {
		<-session.Done()
		note("session", "lost")
	}()
	return session
}

func watch(client *clientv3.Client) {
	for response := range client.Watch(ctx, "a/key", clientv3.WithRev(1)) {
		for _, event := range response.Events {
			note("watch", string(event.Kv.Value))
		}
	}
	note("watch", "closed")
}

func waitForLock(client *clientv3.Client, name string, lease clientv3.LeaseID) {
	request := &v3lockpb.LockRequest{Name: []byte(name), Lease: int64(lease)}
	_, err := v3lockpb.NewLockClient(client.ActiveConnection()).Lock(ctx, request)
	note("lock", status.Code(err).String())
}

func observe(client *clientv3.Client, name string) {
	stream, err := v3electionpb.NewElectionClient(client.ActiveConnection()).Observe(ctx, &v3electionpb.LeaderRequest{Name: []byte(name)})
	for err == nil {
		_, err = stream.Recv()
	}
	note("observe", status.Code(err).String())
}

func main() {
	config := clientv3.Config{Endpoints: strings.Split(os.Args[1], ","), Username: "app", Password: "app-pw", DialTimeout: time.Minute}
	client, err := clientv3.New(config)
	must(err)
	name := os.Args[2]
	held := concurrency.NewMutex(newSession(client), name)
	must(held.Lock(ctx))
	go watch(client)
	go waitForLock(client, name, newSession(client).Lease())
	go observe(client, name)
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		if input.Text() == "unlock" {
			must(held.Unlock(ctx))
		} else if input.Text() != "" {
			client.Password = input.Text()
		}
		mutex.Lock()
		must(json.NewEncoder(os.Stdout).Encode(seen))
		mutex.Unlock()
	}
}
