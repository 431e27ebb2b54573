//go:build etcd

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
)

func init() { jobs["lock"] = takeLocks }

// takeLocks gives each client a connection and a session. For every number on stdin, the clients together acquire and
// release one mutex that many times, and a line of JSON reports the cost.
func takeLocks(l *load) error {
	mutexes := make([]*concurrency.Mutex, l.clients)
	for i := range mutexes {
		c, err := clientv3.New(clientv3.Config{Endpoints: []string{l.addrs[i%len(l.addrs)]}, DialTimeout: dialMax})
		if err != nil {
			return err
		}
		session, err := concurrency.NewSession(c, concurrency.WithTTL(10))
		if err != nil {
			return err
		}
		mutexes[i] = concurrency.NewMutex(session, "/bench/lock")
	}
	var left, acquired, lastToken int64
	contend := func(m *concurrency.Mutex) error {
		for atomic.AddInt64(&left, -1) >= 0 {
			if err := m.Lock(context.Background()); err != nil {
				return err
			}
			token := m.IsOwner().TargetUnion.(*pb.Compare_CreateRevision).CreateRevision
			if last := atomic.SwapInt64(&lastToken, token); last >= token {
				return fmt.Errorf("token %d follows token %d", token, last)
			}
			atomic.AddInt64(&acquired, 1)
			if err := m.Unlock(context.Background()); err != nil {
				return err
			}
		}
		return nil
	}
	for {
		acquired = 0
		if _, err := fmt.Scan(&left); err != nil {
			return nil
		}
		cpu, began, results := cpuSeconds(), time.Now(), make(chan error)
		for _, m := range mutexes {
			go func(m *concurrency.Mutex) { results <- contend(m) }(m)
		}
		for range mutexes {
			if err := <-results; err != nil {
				return err
			}
		}
		json.NewEncoder(os.Stdout).Encode(map[string]interface{}{
			"acquired": acquired, "seconds": time.Since(began).Seconds(), "cpuSeconds": cpuSeconds() - cpu,
		})
	}
}
