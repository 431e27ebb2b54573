//go:build etcd

package main

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
)

// op=watch, the counterpart of watch-load.mjs: each connection has `depth` watches of one key, and one writer stays
// `ahead` puts ahead of them. An operation is a put that all watches have seen.
const (
	watchedKey = "/bench/watched"
	ahead      = 16
)

var (
	delivered int64
	// Receives a value per put that every watch has seen. Events arrive roughly in order, so their count is enough.
	seenByAll = make(chan struct{}, ahead)
)

// openWatches returns once the member has created all watches.
func (e etcdConn) openWatches(l *load) error {
	all := int64(l.clients * l.depth)
	for i := 0; i < l.depth; i++ {
		answers := e.c.Watch(context.Background(), watchedKey, clientv3.WithCreatedNotify())
		if first := <-answers; !first.Created {
			return errors.New("a watch was not created")
		}
		go func() {
			for answer := range answers {
				count := int64(len(answer.Events))
				now := atomic.AddInt64(&delivered, count)
				for puts := (now - count) / all; puts < now/all; puts++ {
					seenByAll <- struct{}{}
				}
			}
		}()
	}
	return nil
}

func (e etcdConn) writeWatched(l *load) {
	n, sent := l.newNotes(), make(chan time.Time, ahead)
	for atomic.LoadInt32(&l.stopped) == 0 {
		if len(sent) == ahead {
			<-seenByAll
			l.ok(n, <-sent)
		}
		sent <- time.Now()
		go func() {
			if err := e.call(l, request{put: true, key: watchedKey}); err != nil {
				l.failed(err)
			}
		}()
	}
}
