// peerload is a closed-loop load generator for the legacy doozer protocol or, when built with the tag "etcd", for
// etcd. Each of `clients` connections keeps `depth` requests outstanding, and sends the next one when a response
// arrives.
//
//	peerload target=doozer addrs=127.0.0.1:8046,127.0.0.1:8047 op=put clients=64 secs=5
//
// Arguments are name=value; load.go lists them with their defaults. Output is JSON lines on stdout:
// {"measuring":true} at the start, {"measured":true} at the end, a line per 100 ms if bins=1, and then the result.
// The run ends early when stdin closes, and secs=0 measures until then.
//
// ZkLoad.java is its counterpart for ZooKeeper, frame-load.mjs the one for machines without Go.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// conn is a connection to a node. run keeps depth requests outstanding and records each response, until no requests
// remain or the load stops.
type conn interface {
	run(l *load, place int)
}

// The build tag "etcd" adds a dialer.
var dialers = map[string]func(l *load, addr string) (conn, error){"doozer": dialDoozer}

// jobs are the values of `op` that do a fixed amount of work instead of running a closed loop.
var jobs = map[string]func(l *load) error{}

func main() {
	l, err := parseLoad(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "peerload:", err)
		os.Exit(2)
	}
	if job := jobs[l.op]; job != nil {
		if err := job(l); err != nil {
			fmt.Fprintln(os.Stderr, "peerload:", err)
			os.Exit(1)
		}
		return
	}
	conns := make([]conn, l.clients)
	for i := range conns {
		conns[i], err = dialers[l.target](l, l.addrs[i%len(l.addrs)])
		if err != nil {
			fmt.Fprintln(os.Stderr, "peerload:", err)
			os.Exit(2)
		}
	}
	var wg sync.WaitGroup
	for i, c := range conns {
		wg.Add(1)
		go func(i int, c conn) {
			defer wg.Done()
			c.run(l, i)
		}(i, c)
	}
	done := make(chan struct{})
	go func() { wg.Wait(); close(done) }()
	inputEnded := make(chan struct{})
	go func() {
		bufio.NewReader(os.Stdin).ReadString(0)
		close(inputEnded)
	}()
	out := json.NewEncoder(os.Stdout)
	if l.op == "fill" {
		select {
		case <-done:
		case <-inputEnded:
		}
		out.Encode(map[string]interface{}{"filled": l.keys, "errors": atomic.LoadInt64(&l.errors)})
		return
	}
	waitFor(l.warm, inputEnded)
	l.beginMeasuring()
	out.Encode(map[string]interface{}{"measuring": true})
	cpu, began := cpuSeconds(), time.Now()
	waitFor(l.secs, inputEnded)
	l.endMeasuring()
	seconds, cpuUsed := time.Since(began).Seconds(), cpuSeconds()-cpu
	out.Encode(map[string]interface{}{"measured": true})
	// Abandon connections that are still waiting for a response.
	select {
	case <-done:
	case <-time.After(l.patience + time.Second):
	}
	l.report(out, seconds, cpuUsed)
}

// waitFor waits for the given time or until stdin closes. With 0, it waits only for stdin.
func waitFor(seconds float64, inputEnded chan struct{}) {
	if seconds == 0 {
		<-inputEnded
		return
	}
	select {
	case <-time.After(time.Duration(seconds * 1e9)):
	case <-inputEnded:
	}
}

// cpuSeconds returns the CPU time used by this process.
func cpuSeconds() float64 {
	var used syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &used) != nil {
		return 0
	}
	return float64(used.Utime.Nano()+used.Stime.Nano()) / 1e9
}
