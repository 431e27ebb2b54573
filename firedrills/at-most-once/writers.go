// Writes unique values with etcd's Go client and short deadlines, and never repeats a call itself.
// The arguments are a report file and the endpoints. It prints "running" once it has started, and
// works until SIGTERM. The report has one JSON line for each call.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"math/rand"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const lateness = 300 * time.Millisecond

type call struct {
	Value   string `json:"value"`
	Address string `json:"address"`
	IsLate  bool   `json:"isLate"`
	Error   string `json:"error"`
}

// lateContext is done only some time after its deadline, like any context on a busy machine.
type lateContext struct {
	context.Context
	deadline time.Time
}

func (c lateContext) Deadline() (time.Time, bool) { return c.deadline, true }

func withTimeout(timeout time.Duration, isLate bool) (context.Context, context.CancelFunc) {
	if !isLate {
		return context.WithTimeout(context.Background(), timeout)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout+lateness)
	return lateContext{ctx, time.Now().Add(timeout)}, cancel
}

func write(client *clientv3.Client, key, value string, isLate bool) (err error) {
	ctx, cancel := withTimeout(time.Duration(5+rand.Intn(200))*time.Millisecond, isLate)
	defer cancel()
	if rand.Intn(4) == 0 {
		ctx = clientv3.WithRequireLeader(ctx)
	}
	if rand.Intn(2) == 0 {
		_, err = client.Put(ctx, key, value)
	} else {
		always := clientv3.Compare(clientv3.Version(key), ">", -1)
		_, err = client.Txn(ctx).If(always).Then(clientv3.OpGet(key), clientv3.OpPut(key, value)).Commit()
	}
	return err
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	running, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	report, err := os.Create(os.Args[1])
	must(err)
	var group sync.WaitGroup
	work := func(client *clientv3.Client, name, address string, isLate bool) {
		defer group.Done()
		for n := 0; running.Err() == nil; n++ {
			result := call{Value: fmt.Sprintf("%s.%d", name, n), Address: address, IsLate: isLate}
			if err := write(client, "/at-most-once/"+name, result.Value, isLate); err != nil {
				result.Error = err.Error()
			}
			must(json.NewEncoder(report).Encode(result))
			time.Sleep(time.Duration(rand.Intn(400)) * time.Millisecond)
		}
	}
	connect := func(name, address string, endpoints ...string) {
		client, err := clientv3.New(clientv3.Config{Endpoints: endpoints})
		must(err)
		group.Add(2)
		go work(client, name, address, false)
		go work(client, name+"-late", address, true)
	}
	endpoints := os.Args[2:]
	for i, endpoint := range endpoints {
		connect(fmt.Sprintf("go-%d", i), endpoint, endpoint)
	}
	connect("go-any", "", endpoints...)
	fmt.Println("running")
	group.Wait()
}
