//go:build etcd

package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/pkg/transport"
)

func init() { dialers["etcd"] = dialEtcd }

// etcdConn is an official etcd client connected to one member. Its calls block, so each of the `depth` loops runs
// in its own goroutine.
type etcdConn struct {
	c *clientv3.Client
}

func dialEtcd(l *load, addr string) (conn, error) {
	config := clientv3.Config{Endpoints: []string{addr}, DialTimeout: dialMax}
	if l.certs != "" {
		files := transport.TLSInfo{TrustedCAFile: l.certs + "/ca.pem", CertFile: l.certs + "/cert.pem", KeyFile: l.certs + "/key.pem"}
		var err error
		if config.TLS, err = files.ClientConfig(); err != nil {
			return nil, err
		}
	}
	c, err := clientv3.New(config)
	if err != nil {
		return nil, err
	}
	if l.op == "watch" {
		err = etcdConn{c}.openWatches(l)
	}
	return etcdConn{c}, err
}

func (e etcdConn) run(l *load, place int) {
	if l.op == "watch" {
		if place == 0 {
			e.writeWatched(l)
		}
		return
	}
	var wg sync.WaitGroup
	for i := 0; i < l.depth; i++ {
		wg.Add(1)
		go func(i int) {
			defer wg.Done()
			g, n := l.generator(place*l.depth+i, l.clients*l.depth), l.newNotes()
			for next, more := g.next(); more; next, more = g.next() {
				sent := time.Now()
				if err := e.call(l, next); err != nil {
					l.failed(err)
				} else {
					l.ok(n, sent)
				}
			}
		}(i)
	}
	wg.Wait()
}

func (e etcdConn) call(l *load, next request) error {
	ctx, cancel := context.WithTimeout(context.Background(), l.patience)
	defer cancel()
	var err error
	switch {
	case next.put && l.ttlSecs > 0:
		var lease *clientv3.LeaseGrantResponse
		if lease, err = e.c.Grant(ctx, int64(l.ttlSecs)); err == nil {
			_, err = e.c.Put(ctx, next.key, string(l.value), clientv3.WithLease(lease.ID))
		}
	case next.put:
		_, err = e.c.Put(ctx, next.key, string(l.value))
	case l.op == "list":
		err = e.list(ctx, l)
	case l.op == "sget":
		_, err = e.c.Get(ctx, next.key, clientv3.WithSerializable())
	default:
		_, err = e.c.Get(ctx, next.key)
	}
	return err
}

// The page size of Kubernetes' clients.
const pageKeys = 500

// list reads all keys in pages, at the revision of the first page, and verifies the number of bytes.
func (e etcdConn) list(ctx context.Context, l *load) error {
	from, end := l.keyOf(0), clientv3.WithRange(l.keyOf(l.keys))
	revision, bytes := int64(0), 0
	for {
		page, err := e.c.Get(ctx, from, end, clientv3.WithLimit(pageKeys), clientv3.WithRev(revision))
		if err != nil {
			return err
		}
		for _, kv := range page.Kvs {
			bytes += len(kv.Value)
		}
		if !page.More {
			break
		}
		if revision == 0 {
			revision = page.Header.Revision
		}
		from = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
	}
	if bytes != l.keys*l.size {
		return fmt.Errorf("the list has %d bytes of values instead of %d", bytes, l.keys*l.size)
	}
	return nil
}
