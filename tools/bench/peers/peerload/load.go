package main

import (
	"encoding/json"
	"fmt"
	"math/rand"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// The maximum number of latency samples, at 16 bytes each. Later responses are not recorded.
const notedMax = 20_000_000

// The delay before a connection sends the next request after an error.
const errorPause = time.Millisecond

// load holds the parameters and the results of a run.
type load struct {
	target   string        // "doozer" or "etcd"
	addrs    []string      // HOST:PORT each; connection i goes to address i modulo their number
	op       string        // put, get (linearizable), sget (local), mixed (90 gets, 10 puts), fill (each key once), create (new keys), watch and list (etcd)
	clients  int           // connections
	depth    int           // outstanding requests on each
	secs     float64       // seconds to measure; 0 measures until stdin closes
	warm     float64       // seconds of warm-up
	size     int           // bytes of a value
	keys     int           // number of keys, starting at /bench/k0000000
	patience time.Duration // response timeout
	gap      time.Duration // the pause before each request
	bins     bool          // report latencies per 100 ms
	grouped  bool          // keys start at /bench/group-0000/item-0000, with 1,000 per group
	ttlSecs  int           // etcd: the time to live of each written key
	certs    string        // etcd: the directory with ca.pem, cert.pem and key.pem for mutual TLS

	value     []byte
	runID     int64 // keeps the new keys of a run apart from those of earlier runs
	stopped   int32
	measuring int32
	errors    int64
	lastOK    int64 // when the last request succeeded, in Unix ns
	longest   int64 // the longest gap between successes, in ns
	began     int64
	mu        sync.Mutex
	firstErr  string
	notes     []*notes
}

// notes holds one loop's samples: the arrival time of each response in Unix ns, and its latency in ns.
type notes struct {
	at, took []int64
}

func parseLoad(words []string) (*load, error) {
	l := &load{
		target: "doozer", op: "put", clients: 64, depth: 1, secs: 5, warm: 2, size: 256, keys: 10000,
		patience: 10 * time.Second,
	}
	var err error
	whole := func(text string, min, max int) int {
		n, e := strconv.Atoi(text)
		if e == nil && (n < min || n > max) {
			e = fmt.Errorf("%d is not within %d to %d", n, min, max)
		}
		if e != nil {
			err = e
		}
		return n
	}
	for _, word := range words {
		name, value, _ := strings.Cut(word, "=")
		switch name {
		case "target":
			l.target = value
		case "addrs":
			l.addrs = strings.Split(value, ",")
		case "op":
			l.op = value
		case "clients":
			l.clients = whole(value, 1, 20000)
		case "depth":
			l.depth = whole(value, 1, 4096)
		case "secs":
			l.secs, err = strconv.ParseFloat(value, 64)
		case "warm":
			l.warm, err = strconv.ParseFloat(value, 64)
		case "size":
			l.size = whole(value, 0, 1<<20)
		case "keys":
			l.keys = whole(value, 1, 9999999)
		case "patienceMs":
			l.patience = time.Duration(whole(value, 1, 3600000)) * time.Millisecond
		case "gapMs":
			l.gap = time.Duration(whole(value, 0, 60000)) * time.Millisecond
		case "ttlSecs":
			l.ttlSecs = whole(value, 0, 1<<30)
		case "bins":
			l.bins = value == "1"
		case "certs":
			l.certs = value
		case "grouped":
			l.grouped = value == "1"
		default:
			err = fmt.Errorf("unknown name")
		}
		if err != nil {
			return nil, fmt.Errorf("invalid argument %q: %v", word, err)
		}
	}
	if len(l.addrs) == 0 {
		return nil, fmt.Errorf("addrs=HOST:PORT,... is missing")
	}
	if dialers[l.target] == nil {
		return nil, fmt.Errorf("this build has no target %q", l.target)
	}
	l.runID = time.Now().UnixNano()
	l.value = make([]byte, l.size)
	rand.New(rand.NewSource(1)).Read(l.value)
	return l, nil
}

// request is the next operation to send.
type request struct {
	put bool
	key string
}

// generator produces the requests of one loop.
type generator struct {
	l         *load
	r         *rand.Rand
	key, step int // for fill and create: the next key and the stride
}

func (l *load) generator(place, loops int) *generator {
	return &generator{l: l, r: rand.New(rand.NewSource(int64(place) + 1)), key: place, step: loops}
}

// next returns false when no requests remain.
func (g *generator) next() (request, bool) {
	if atomic.LoadInt32(&g.l.stopped) == 1 {
		return request{}, false
	}
	if g.l.op == "fill" {
		key := g.key
		g.key += g.step
		return request{put: true, key: g.l.keyOf(key)}, key < g.l.keys
	}
	time.Sleep(g.l.gap)
	if g.l.op == "create" {
		g.key += g.step
		return request{put: true, key: fmt.Sprintf("/bench/%016x%020x", g.r.Uint64(), g.l.runID+int64(g.key))}, true
	}
	put := g.l.op == "put" || (g.l.op == "mixed" && g.r.Intn(10) == 0)
	return request{put: put, key: g.l.keyOf(g.r.Intn(g.l.keys))}, true
}

const perGroup = 1000

func (l *load) keyOf(n int) string {
	if l.grouped {
		return "/bench/group-" + padded(n/perGroup, "0000") + "/item-" + padded(n%perGroup, "0000")
	}
	return "/bench/k" + padded(n, "0000000")
}

func padded(n int, zeros string) string {
	text := strconv.Itoa(n)
	return zeros[len(text):] + text
}

func (l *load) newNotes() *notes {
	n := &notes{}
	l.mu.Lock()
	l.notes = append(l.notes, n)
	l.mu.Unlock()
	return n
}

// ok records a successful request.
func (l *load) ok(n *notes, sent time.Time) {
	if atomic.LoadInt32(&l.measuring) == 0 {
		return
	}
	took := time.Since(sent)
	now := sent.Add(took).UnixNano()
	if gap := now - atomic.SwapInt64(&l.lastOK, now); gap > atomic.LoadInt64(&l.longest) {
		atomic.StoreInt64(&l.longest, gap)
	}
	if len(n.took) < notedMax/len(l.notes) {
		n.at, n.took = append(n.at, now), append(n.took, int64(took))
	}
}

// failed records an error and pauses, so that failures do not raise the request rate.
func (l *load) failed(err error) {
	if atomic.AddInt64(&l.errors, 1) == 1 {
		l.mu.Lock()
		l.firstErr = err.Error()
		l.mu.Unlock()
	}
	time.Sleep(errorPause)
}

func (l *load) beginMeasuring() {
	now := time.Now().UnixNano()
	l.began = now
	atomic.StoreInt64(&l.lastOK, now)
	atomic.StoreInt64(&l.errors, 0)
	atomic.StoreInt32(&l.measuring, 1)
}

// endMeasuring stops the run. The time since the last success also counts as a gap.
func (l *load) endMeasuring() {
	atomic.StoreInt32(&l.measuring, 0)
	if gap := time.Now().UnixNano() - atomic.LoadInt64(&l.lastOK); gap > l.longest {
		l.longest = gap
	}
	atomic.StoreInt32(&l.stopped, 1)
}

func (l *load) report(out *json.Encoder, seconds, cpuSeconds float64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bins {
		l.reportBins(out)
	}
	var all []int64
	for _, n := range l.notes {
		all = append(all, n.took...)
	}
	sort.Slice(all, func(i, j int) bool { return all[i] < all[j] })
	at := func(part float64) float64 {
		if len(all) == 0 {
			return 0
		}
		return float64(all[int(part*float64(len(all)-1))]) / 1e6
	}
	out.Encode(map[string]interface{}{
		"ops": len(all), "errors": l.errors, "firstError": l.firstErr, "seconds": seconds,
		"opsPerS": float64(len(all)) / seconds, "p50Ms": at(.5), "p90Ms": at(.9), "p99Ms": at(.99), "maxMs": at(1),
		"longestGapMs": float64(l.longest) / 1e6, "loadCores": cpuSeconds / seconds,
	})
}

// reportBins prints the end time (Unix ms) and the latencies of each 100 ms interval.
func (l *load) reportBins(out *json.Encoder) {
	const width = int64(100 * time.Millisecond)
	var bins [][]float64
	for _, n := range l.notes {
		for i, at := range n.at {
			place := int((at - l.began) / width)
			for len(bins) <= place {
				bins = append(bins, []float64{})
			}
			bins[place] = append(bins[place], float64(n.took[i]/10000)/100)
		}
	}
	for place, took := range bins {
		out.Encode(map[string]interface{}{"bin": (l.began + int64(place+1)*width) / 1e6, "tookMs": took})
	}
}
