// The commands for small keys, which have 56 bytes and values of 64.
package main

import (
	"context"
	"fmt"
	"math/rand"
	"os"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
)

var (
	firstKey   = flags.Int("from", 0, "puts, marks: the number of the first key")
	keyCount   = flags.Int("keys", 100000, "puts, marks, past-gets: small keys")
	operations = flags.Int("ops", 2000, "past-gets: gets; resume: watches")
	since      = flags.Int64("since", 1, "past-gets, resume: the oldest revision to read")
)

const (
	putsPerTransaction = 100
	tinyValueBytes     = 64
	connectionCount    = 4
	// A server that accepts no write for this long is taken to be dead.
	writePatience = 10 * time.Second
)

func tinyKey(i int) string    { return name("small-things", i) }
func markPrefix(i int) string { return fmt.Sprintf("/config/%d/", i) }
func markKey(i int) string    { return markPrefix(i) + "mark" }

// forEach calls f for 0 to count - 1 from several workers. It stops early once f returns false.
func forEach(count, workers int, f func(c *clientv3.Client, i int) bool) {
	conns := make([]*clientv3.Client, connectionCount)
	for i := range conns {
		conns[i] = dial(i)
	}
	var next, stopped int64
	parallel(workers, func(w int) {
		for atomic.LoadInt64(&stopped) == 0 {
			i := int(atomic.AddInt64(&next, 1) - 1)
			if i >= count {
				return
			}
			if !f(conns[w%len(conns)], i) {
				atomic.StoreInt64(&stopped, 1)
			}
		}
	})
}

// putKeys writes keys in transactions, until all are written, or the server has no space or stops responding.
func putKeys(keyOf func(int) string) {
	var written, refused, unresponsive, revision int64
	transactions := (*keyCount + putsPerTransaction - 1) / putsPerTransaction
	forEach(transactions, 16, func(c *clientv3.Client, n int) bool {
		var puts []clientv3.Op
		for i := n * putsPerTransaction; i < (n+1)*putsPerTransaction && i < *keyCount; i++ {
			puts = append(puts, clientv3.OpPut(keyOf(*firstKey+i), value(tinyValueBytes)))
		}
		ctx, cancel := context.WithTimeout(background, writePatience)
		defer cancel()
		for ; ; time.Sleep(200 * time.Millisecond) {
			r, err := c.Txn(ctx).Then(puts...).Commit()
			switch {
			case err == nil:
				atomic.AddInt64(&written, int64(len(puts)))
				raise(&revision, r.Header.Revision)
				return true
			case isFull(err):
				atomic.StoreInt64(&refused, 1)
				return false
			case ctx.Err() != nil:
				fmt.Fprintln(os.Stderr, "kubeload:", err)
				atomic.StoreInt64(&unresponsive, 1)
				return false
			}
		}
	})
	report("keys", written)
	report("refused", refused)
	report("unresponsive", unresponsive)
	report("revision", revision)
}

func raise(highest *int64, to int64) {
	for old := atomic.LoadInt64(highest); old < to && !atomic.CompareAndSwapInt64(highest, old, to); {
		old = atomic.LoadInt64(highest)
	}
}

// getPast reads random keys, each at a random revision from -since on. All must have existed then.
func getPast() {
	latest, err := dial(0).Get(background, "/none")
	must(err)
	forEach(*operations, 64, func(c *clientv3.Client, _ int) bool {
		key, revision := tinyKey(rand.Intn(*keyCount)), *since+rand.Int63n(latest.Header.Revision-*since+1)
		r, err := c.Get(background, key, clientv3.WithRev(revision))
		must(err)
		if len(r.Kvs) != 1 || r.Kvs[0].ModRevision > revision {
			must(fmt.Errorf("wrong result for %s at revision %d: %v", key, revision, r.Kvs))
		}
		return true
	})
}

// resume starts all watches at once, at -since. Each waits for its one event, which the command `marks` wrote.
func resume() {
	ctx, cancel := context.WithTimeout(background, 10*time.Minute)
	defer cancel()
	forEach(*operations, *operations, func(c *clientv3.Client, i int) bool {
		r := <-c.Watch(ctx, markPrefix(i), clientv3.WithPrefix(), clientv3.WithRev(*since))
		must(r.Err())
		if len(r.Events) != 1 {
			must(fmt.Errorf("watch %d received %d events instead of 1", i, len(r.Events)))
		}
		return true
	})
}
