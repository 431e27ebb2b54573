package main

import (
	"bufio"
	"fmt"
	"net"
	"strconv"
	"time"
)

func init() { dialers["redis"] = dialRedis }

// redisConn has one outstanding write, whatever `depth` is.
type redisConn struct {
	c net.Conn
	r *bufio.Reader
	w *bufio.Writer
}

// dialRedis connects to the first address, which is the primary.
func dialRedis(l *load, _ string) (conn, error) {
	c, err := net.DialTimeout("tcp", l.addrs[0], dialMax)
	if err != nil {
		return nil, err
	}
	return redisConn{c, bufio.NewReader(c), bufio.NewWriter(c)}, nil
}

func (r redisConn) run(l *load, place int) {
	defer r.c.Close()
	g, n := l.generator(place, l.clients), l.newNotes()
	for next, more := g.next(); more; next, more = g.next() {
		sent := time.Now()
		if err := r.create(l, next.key); err != nil {
			l.failed(err)
			return
		}
		l.ok(n, sent)
	}
}

// create sends SET NX EX and WAIT together. With one of the two replicas, a majority has the write.
func (r redisConn) create(l *load, key string) error {
	r.c.SetDeadline(time.Now().Add(l.patience))
	r.write("SET", key, string(l.value), "NX", "EX", strconv.Itoa(l.ttlSecs))
	r.write("WAIT", "1", "0")
	if err := r.w.Flush(); err != nil {
		return err
	}
	if line, err := r.r.ReadString('\n'); err != nil || line != "+OK\r\n" {
		return fmt.Errorf("SET returned %q: %v", line, err)
	}
	if line, err := r.r.ReadString('\n'); err != nil || line != ":1\r\n" && line != ":2\r\n" {
		return fmt.Errorf("WAIT returned %q: %v", line, err)
	}
	return nil
}

func (r redisConn) write(words ...string) {
	fmt.Fprintf(r.w, "*%d\r\n", len(words))
	for _, word := range words {
		fmt.Fprintf(r.w, "$%d\r\n%s\r\n", len(word), word)
	}
}
