//go:build etcd

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const transactionsInFlight = 32

func init() {
	jobs["load"] = withEtcd(loadKeys)
	jobs["walk"] = withEtcd(walkKeys)
}

func withEtcd(job func(*load, *clientv3.Client) error) func(*load) error {
	return func(l *load) error {
		c, err := clientv3.New(clientv3.Config{Endpoints: l.addrs, DialTimeout: dialMax})
		if err != nil {
			return err
		}
		defer c.Close()
		return job(l, c)
	}
}

// loadKeys writes each key once, in transactions of `depth` puts.
func loadKeys(l *load, c *clientv3.Client) error {
	results := make(chan error)
	for writer := 0; writer < transactionsInFlight; writer++ {
		go func(first int) {
			var err error
			for ; first < l.keys && err == nil; first += transactionsInFlight * l.depth {
				var puts []clientv3.Op
				for n := first; n < first+l.depth && n < l.keys; n++ {
					puts = append(puts, clientv3.OpPut(l.keyOf(n), string(l.value)))
				}
				_, err = c.Txn(context.Background()).Then(puts...).Commit()
			}
			results <- err
		}(writer * l.depth)
	}
	for writer := 0; writer < transactionsInFlight; writer++ {
		if err := <-results; err != nil {
			return err
		}
	}
	return nil
}

// walkKeys reads all keys `depth` times to warm up, and then `depth` times more. Each read is one request, which is
// the cheapest way for etcd: for every page of a paged read, it counts all remaining keys.
func walkKeys(l *load, c *clientv3.Client) error {
	walk := func() error {
		for i := 0; i < l.depth; i++ {
			response, err := c.Get(context.Background(), "/bench/", clientv3.WithPrefix())
			if err != nil {
				return err
			}
			bytes := 0
			for _, kv := range response.Kvs {
				bytes += len(kv.Value)
			}
			if len(response.Kvs) != l.keys || bytes != l.keys*l.size {
				return fmt.Errorf("read %d keys with %d bytes, expected %d keys", len(response.Kvs), bytes, l.keys)
			}
		}
		return nil
	}
	if err := walk(); err != nil {
		return err
	}
	out := json.NewEncoder(os.Stdout)
	out.Encode(map[string]interface{}{"measuring": true})
	cpu, began := cpuSeconds(), time.Now()
	if err := walk(); err != nil {
		return err
	}
	seconds, cpuUsed := time.Since(began).Seconds(), cpuSeconds()-cpu
	out.Encode(map[string]interface{}{"measured": true})
	return out.Encode(map[string]interface{}{"seconds": seconds, "cpuSeconds": cpuUsed})
}
