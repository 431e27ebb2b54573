// kubeload stores a data set like that of a large Kubernetes cluster through etcd's API, and
// sends the requests that kube-apiserver would. Each command prints one line of NAME=NUMBER pairs.
//
//	kubeload fill|churn|ready|lists|puts|marks|past-gets|resume [flags]
//
// With -pids, the line includes the CPU time, disk writes and memory of those processes.
package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.uber.org/zap"
)

var (
	flags     = flag.NewFlagSet("kubeload", flag.ExitOnError)
	endpoints = flags.String("e", "127.0.0.1:2379", "endpoints, comma-separated")
	pidList   = flags.String("pids", "", "server processes to measure, comma-separated")
	pods      = flags.Int("pods", 150000, "pods of 4 to 8 KiB")
	small     = flags.Int("small", 500000, "objects of 300 to 700 bytes; a fifth are events on leases")
	fromPod   = flags.Int("from-pod", 0, "fill: pods that exist already")
	fromSmall = flags.Int("from-small", 0, "fill: small objects that exist already")
	rate      = flags.Int("rate", 1000, "writes per second: half pods, 40 % small objects, 10 % new events")
	secs      = flags.Int("secs", 60, "duration")
	writesMax = flags.Int("writes", 0, "churn: stop after this many writes")
	compact   = flags.Int("compact", 300, "churn: seconds between compactions, each to the revision of the one before")
	listEvery = flags.Int("list", 60, "churn: seconds between paged lists of all pods, or 0")
	clients   = flags.Int("n", 3, "clients; in churn, API servers that each watch everything")
	page      = flags.Int64("page", 500, "keys per page")
	health    = flags.String("health", "", "ready: an address whose GET /health does the read, instead of the client port")
	verbose   = flags.Bool("v", false, "print progress on stderr")
)

const podPrefix = "/registry/pods/"

var kinds = []string{"leases", "configmaps", "replicasets", "endpointslices", "events"}
var background = context.Background()
var text = makeText()
var line []string

// makeText returns words from a small vocabulary, so that values compress about as well as objects do.
func makeText() string {
	r := rand.New(rand.NewSource(1))
	words := make([]string, 3000)
	for i := range words {
		words[i] = strconv.FormatUint(r.Uint64(), 36)[:4+r.Intn(7)] + ":"
	}
	var b strings.Builder
	for b.Len() < 16<<20 {
		b.WriteString(words[r.Intn(1+r.Intn(len(words)))])
	}
	return b.String()
}

func mix(i int) uint32        { return uint32(uint64(i+1) * 0x9E3779B97F4A7C15 >> 32) }
func value(size int) string   { at := rand.Intn(len(text) - size); return text[at : at+size] }
func podValue(i int) string   { return value(4096 + int(mix(i)%4096)) }
func smallValue(i int) string { return value(300 + int(mix(i)%400)) }
func name(kind string, i int) string {
	return fmt.Sprintf("/registry/%s/team-%03d/service-%08x-%07d", kind, mix(i)%499, mix(i), i)
}
func smallKey(i int) string { return name(kinds[i%5], i) }
func report(name string, v interface{}) {
	if f, ok := v.(float64); ok {
		v = strconv.FormatFloat(f, 'f', 2, 64)
	}
	line = append(line, fmt.Sprint(name, "=", v))
}
func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "kubeload:", err)
		os.Exit(1)
	}
}
func ms(d time.Duration) float64 { return float64(d) / 1e6 }

func dial(n int) *clientv3.Client {
	all := strings.Split(*endpoints, ",")
	quiet := zap.NewProductionConfig()
	quiet.Level.SetLevel(zap.FatalLevel)
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{all[n%len(all)]}, LogConfig: &quiet})
	must(err)
	return c
}

func parallel(n int, f func(int)) {
	var wg sync.WaitGroup
	for i := 0; i < n; i++ {
		wg.Add(1)
		go func(i int) { defer wg.Done(); f(i) }(i)
	}
	wg.Wait()
}

// usage is summed over the processes, except for memory, which is that of the largest.
type usage struct{ cpu, written, rss, anon, peak, device float64 }

func measure() (u usage) {
	// /proc/PID/io counts a whole folio for each small write to it. The disks' own count is exact, but includes other programs.
	disks, _ := filepath.Glob("/sys/block/*/stat")
	for _, disk := range disks {
		b, _ := os.ReadFile(disk)
		if _, err := os.Stat(filepath.Dir(disk) + "/device"); err == nil && len(strings.Fields(string(b))) > 6 {
			sectors, _ := strconv.ParseFloat(strings.Fields(string(b))[6], 64)
			u.device += 512 * sectors
		}
	}
	for _, pid := range strings.FieldsFunc(*pidList, func(r rune) bool { return r == ',' }) {
		words := func(file string) []string {
			b, _ := os.ReadFile("/proc/" + pid + "/" + file)
			return strings.Fields(string(b[strings.LastIndex(string(b), ")")+1:]))
		}
		number := func(all []string, label string) (f float64) {
			for i, word := range all {
				if word == label {
					f, _ = strconv.ParseFloat(all[i+1], 64)
				}
			}
			return
		}
		if stat := words("stat"); len(stat) > 12 {
			user, _ := strconv.ParseFloat(stat[11], 64)
			system, _ := strconv.ParseFloat(stat[12], 64)
			u.cpu += (user + system) / 100
		}
		u.written += number(words("io"), "write_bytes:")
		status := words("status")
		for label, to := range map[string]*float64{"VmRSS:": &u.rss, "RssAnon:": &u.anon, "VmHWM:": &u.peak} {
			if mb := number(status, label) / 1024; mb > *to {
				*to = mb
			}
		}
	}
	return
}

// age returns how long a process has been running, or 0 if that is unknown.
func age(pid string) time.Duration {
	stat, err := os.ReadFile("/proc/" + pid + "/stat")
	uptime, _ := os.ReadFile("/proc/uptime")
	if pid == "" || err != nil {
		return 0
	}
	ticks, _ := strconv.ParseFloat(strings.Fields(string(stat[strings.LastIndex(string(stat), ")")+1:]))[19], 64)
	now, _ := strconv.ParseFloat(strings.Fields(string(uptime))[0], 64)
	return time.Duration((now - ticks/100) * 1e9)
}

type latencies struct {
	sync.Mutex
	all    []float64
	errors int
}

func (l *latencies) add(since time.Time, err error) {
	l.Lock()
	defer l.Unlock()
	l.all = append(l.all, ms(time.Since(since)))
	if err != nil {
		if l.errors++; l.errors <= 3 {
			fmt.Fprintln(os.Stderr, "kubeload:", err)
		}
	}
}

func (l *latencies) report(name string) {
	l.Lock()
	defer l.Unlock()
	report(name+"s", len(l.all))
	if n := len(l.all); n > 0 {
		sort.Float64s(l.all)
		report(name+"_p50", l.all[n/2])
		if n >= 100 {
			report(name+"_p99", l.all[n*99/100])
		}
		report(name+"_max", l.all[n-1])
		report(name+"_errors", l.errors)
	}
}

// leases hands out a lease of an hour for every thousand events, as kube-apiserver does.
type leases struct {
	sync.Mutex
	id   clientv3.LeaseID
	uses int
}

func (l *leases) next(c *clientv3.Client) (clientv3.OpOption, error) {
	l.Lock()
	defer l.Unlock()
	if l.uses%1000 == 0 {
		granted, err := c.Grant(background, 3660)
		if err != nil {
			return nil, err
		}
		l.id = granted.ID
	}
	l.uses++
	return clientv3.WithLease(l.id), nil
}

func isFull(err error) bool { return err != nil && strings.Contains(err.Error(), "space exceeded") }

// fill writes small objects ten at a time and pods singly, until all exist or the server has no space.
func fill() {
	var stored, keys, retries, refused int64
	var events leases
	conns := []*clientv3.Client{dial(0), dial(0)}
	run := func(from, to, step int, ops func(*clientv3.Client, int) ([]clientv3.Op, error)) {
		next := int64(from - step)
		parallel(128, func(w int) {
			for atomic.LoadInt64(&refused) == 0 {
				i := int(atomic.AddInt64(&next, int64(step)))
				if i >= to {
					return
				}
				for tries := 0; ; tries++ {
					list, err := ops(conns[w%2], i)
					if err == nil {
						_, err = conns[w%2].Txn(background).Then(list...).Commit()
					}
					if isFull(err) {
						atomic.StoreInt64(&refused, 1)
						return
					}
					if err == nil {
						for _, op := range list {
							atomic.AddInt64(&stored, int64(len(op.KeyBytes())+len(op.ValueBytes())))
						}
						atomic.AddInt64(&keys, int64(len(list)))
						break
					}
					if atomic.AddInt64(&retries, 1) <= 2 {
						fmt.Fprintln(os.Stderr, "kubeload: retrying:", err)
					}
					if tries == 600 {
						must(err)
					}
					time.Sleep(200 * time.Millisecond)
				}
			}
		})
	}
	run(*fromSmall, *small, 10, func(c *clientv3.Client, from int) (list []clientv3.Op, err error) {
		for i := from; i < from+10 && i < *small; i++ {
			var options []clientv3.OpOption
			if kinds[i%5] == "events" {
				lease, err := events.next(c)
				if err != nil {
					return nil, err
				}
				options = append(options, lease)
			}
			list = append(list, clientv3.OpPut(smallKey(i), smallValue(i), options...))
		}
		return
	})
	run(*fromPod, *pods, 1, func(_ *clientv3.Client, i int) ([]clientv3.Op, error) {
		return []clientv3.Op{clientv3.OpPut(name("pods", i), podValue(i))}, nil
	})
	report("keys", keys)
	report("stored_mb", stored>>20)
	report("refused", refused)
	report("retries", retries)
}

// list reads a range in pages at one revision, and returns the number of keys.
func list(c *clientv3.Client, prefix string, limit int64, each func(key []byte, rev int64), more ...clientv3.OpOption) (n int64, err error) {
	from, end, rev := prefix, clientv3.GetPrefixRangeEnd(prefix), int64(0)
	for {
		r, err := c.Get(background, from, append(more, clientv3.WithRange(end), clientv3.WithLimit(limit), clientv3.WithRev(rev))...)
		if err != nil {
			return n, err
		}
		if rev == 0 {
			rev = r.Header.Revision
		}
		for _, kv := range r.Kvs {
			if n++; each != nil {
				each(kv.Key, kv.ModRevision)
			}
		}
		if !r.More {
			return n, nil
		}
		from = string(r.Kvs[len(r.Kvs)-1].Key) + "\x00"
	}
}

func every(ctx context.Context, first, period time.Duration, f func()) {
	for wait := first; period > 0; wait = period {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
			f()
		}
	}
}

// paced calls f at a fixed rate. Latency counts from the time at which a call was due.
func paced(ctx context.Context, perSecond int, f func(n int, due time.Time)) {
	var wg sync.WaitGroup
	slots, start := make(chan bool, 2000), time.Now()
	for n := 0; ctx.Err() == nil; n++ {
		due := start.Add(time.Duration(n) * time.Second / time.Duration(perSecond))
		time.Sleep(time.Until(due))
		slots <- true
		wg.Add(1)
		go func(n int) { defer wg.Done(); f(n, due); <-slots }(n)
	}
	wg.Wait()
}

// churn returns the bytes of keys and values that it wrote.
func churn(start func()) int64 {
	servers := make([]*clientv3.Client, *clients)
	for i := range servers {
		servers[i] = dial(i)
	}
	c := servers[0]
	var known sync.Map // The API server's cache: the revision of each key that it may update.
	for _, p := range []string{podPrefix, "/registry/leases/"} {
		_, err := list(c, p, 50000, func(key []byte, rev int64) { known.Store(string(key), rev) }, clientv3.WithKeysOnly())
		must(err)
	}
	status := func() *clientv3.StatusResponse {
		for tries := 0; ; tries++ {
			s, err := c.Status(background, c.Endpoints()[0])
			if err == nil {
				return s
			} else if tries == 50 {
				must(err)
			}
			time.Sleep(200 * time.Millisecond)
		}
	}
	before := status()
	var writes, lists, counts, gets, compactions latencies
	var sent, written, delivered, broken int64
	for _, server := range servers {
		for _, kind := range append(kinds, "pods") {
			changes := server.Watch(background, "/registry/"+kind+"/", clientv3.WithPrefix(), clientv3.WithPrevKV(),
				clientv3.WithProgressNotify(), clientv3.WithRev(before.Header.Revision+1))
			go func() {
				for r := range changes {
					atomic.AddInt64(&delivered, int64(len(r.Events)))
				}
				atomic.AddInt64(&broken, 1)
			}()
		}
	}
	start()
	began := time.Now()
	ctx, cancel := context.WithTimeout(background, time.Duration(*secs)*time.Second)
	defer cancel()
	go every(ctx, 10*time.Second, time.Duration(*listEvery)*time.Second, func() {
		t := time.Now()
		_, err := list(c, podPrefix, 10000, nil)
		lists.add(t, err)
	})
	go every(ctx, 5*time.Second, 10*time.Second, func() {
		t := time.Now()
		_, err := c.Get(background, "/registry/"+append(kinds, "pods")[len(counts.all)%6]+"/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		counts.add(t, err)
	})
	go paced(ctx, 100, func(n int, due time.Time) {
		_, err := servers[n%len(servers)].Get(background, name("pods", rand.Intn(*pods)))
		gets.add(due, err)
	})
	previous := before.Header.Revision
	go every(ctx, time.Duration(*compact)*time.Second, time.Duration(*compact)*time.Second, func() {
		t := time.Now()
		_, err := c.Compact(background, previous)
		compactions.add(t, err)
		previous = status().Header.Revision
	})
	var events leases
	paced(ctx, *rate, func(n int, due time.Time) {
		if *writesMax > 0 && n >= *writesMax {
			cancel()
			return
		}
		server := servers[n%len(servers)]
		var key, body string
		var options []clientv3.OpOption
		switch {
		case n%2 == 0:
			i := rand.Intn(*pods)
			key, body = name("pods", i), podValue(i)
		case n%10 == 1:
			lease, err := events.next(server)
			if err != nil {
				writes.add(due, err)
				return
			}
			key, body, options = name("events", n)+fmt.Sprint(".", began.Unix()), smallValue(n), append(options, lease)
		default:
			i := 5 * (n % 5003 % (*small / 5)) // The leases of 5,000 nodes.
			key, body = smallKey(i), smallValue(i)
		}
		cached, _ := known.Load(key)
		rev, _ := cached.(int64)
		for {
			r, err := server.Txn(background).If(clientv3.Compare(clientv3.ModRevision(key), "=", rev)).
				Then(clientv3.OpPut(key, body, options...)).Else(clientv3.OpGet(key)).Commit()
			if err == nil && !r.Succeeded {
				rev = 0
				for _, kv := range r.Responses[0].GetResponseRange().Kvs {
					rev = kv.ModRevision
				}
				continue
			}
			if writes.add(due, err); err == nil {
				known.Store(key, r.Header.Revision)
				atomic.AddInt64(&written, 1)
				atomic.AddInt64(&sent, int64(len(key)+len(body)))
			}
			return
		}
	})
	for i := 0; i < 200 && atomic.LoadInt64(&delivered) < written*int64(len(servers)); i++ {
		time.Sleep(50 * time.Millisecond)
	}
	writes.report("write")
	gets.report("get")
	lists.report("list")
	counts.report("count")
	compactions.report("compaction")
	report("events_missing", written*int64(len(servers))-atomic.LoadInt64(&delivered))
	report("watches_broken", atomic.LoadInt64(&broken))
	after := status()
	report("elections", after.RaftTerm-before.RaftTerm)
	revisions := int(after.Header.Revision - before.Header.Revision)
	report("history_writes", revisions-sort.Search(revisions, func(i int) bool {
		_, err := c.Get(background, "/none", clientv3.WithRev(before.Header.Revision+int64(i)))
		return err == nil
	}))
	return sent
}

// probe measures small writes while f runs.
func probe(f func()) {
	c := dial(0)
	var writes latencies
	ctx, cancel := context.WithCancel(background)
	go func() { f(); cancel() }()
	paced(ctx, 50, func(_ int, due time.Time) {
		_, err := c.Put(background, "/probe", "x")
		writes.add(due, err)
	})
	writes.report("write")
}

// readers runs f once on each of -n connections.
func readers(what string, f func(*clientv3.Client) (int64, error)) {
	var times latencies
	var total int64
	probe(func() {
		parallel(*clients, func(i int) {
			t := time.Now()
			n, err := f(dial(i))
			times.add(t, err)
			atomic.AddInt64(&total, n)
		})
	})
	times.report(what)
	report("items", total)
}

// waitForPort polls more often than etcd's client would reconnect.
func waitForPort(began time.Time) {
	for ; ; time.Sleep(10 * time.Millisecond) {
		c, err := net.Dial("tcp", *endpoints)
		if err == nil {
			c.Close()
			return
		} else if time.Since(began) > time.Duration(*secs)*time.Second {
			must(err)
		}
	}
}

// readOnce does one linearizable read on a new connection.
func readOnce(timeout time.Duration) error {
	if *health != "" {
		r, err := (&http.Client{Timeout: timeout}).Get("http://" + *health + "/health")
		if err != nil {
			return err
		}
		if r.Body.Close(); r.StatusCode != http.StatusOK {
			return fmt.Errorf("GET /health: %s", r.Status)
		}
		return nil
	}
	c := dial(0)
	defer c.Close()
	ctx, cancel := context.WithTimeout(background, timeout)
	defer cancel()
	_, err := c.Get(ctx, "/none")
	return err
}

func main() {
	if len(os.Args) < 2 {
		must(fmt.Errorf("no command"))
	}
	flags.Parse(os.Args[2:])
	before, began := measure(), time.Now()
	var sent int64
	if *verbose {
		go every(background, 0, 30*time.Second, func() { fmt.Fprintf(os.Stderr, "%.0f s: %+.0f\n", time.Since(began).Seconds(), measure()) })
	}
	switch os.Args[1] {
	case "fill":
		fill()
	case "churn":
		sent = churn(func() { before, began = measure(), time.Now() })
	case "ready": // Waits for a linearizable read. The figures include the start of the process.
		began = began.Add(-age(*pidList))
		waitForPort(began)
		for before = (usage{}); ; time.Sleep(50 * time.Millisecond) {
			if err := readOnce(300 * time.Millisecond); err == nil {
				break
			} else if time.Since(began) > time.Duration(*secs)*time.Second {
				must(err)
			}
		}
	case "lists":
		readers("list", func(c *clientv3.Client) (int64, error) { return list(c, podPrefix, *page, nil) })
	case "puts":
		putKeys(tinyKey)
	case "marks":
		putKeys(markKey)
	case "past-gets":
		getPast()
	case "resume":
		resume()
	default:
		must(fmt.Errorf("unknown command"))
	}
	report("secs", time.Since(began).Seconds())
	if after := measure(); *pidList != "" {
		report("cpu_s", after.cpu-before.cpu)
		report("disk_mb", int((after.written-before.written)/(1<<20)))
		if sent > 0 {
			report("sent_mb", sent>>20)
			report("disk_per_byte", (after.written-before.written)/float64(sent))
			report("device_per_byte", (after.device-before.device)/float64(sent))
		}
		report("rss_mb", int(after.rss))
		report("anon_mb", int(after.anon))
		report("peak_mb", int(after.peak))
	}
	fmt.Println(strings.Join(line, " "))
}
