// Checks the mutex, election and STM of etcd's Go client against the endpoints in the first
// argument. It prints "running" once it is connected, works until SIGTERM, and then verifies the
// results. Requests may fail meanwhile, because the drill kills nodes.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

const workers, accounts, opening = 4, 5, 1000

var background = context.Background()

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// retry repeats an idempotent step until it succeeds.
func retry(step func() error) {
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		err := step()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			log.Fatal(err)
		}
	}
}

// exclusive counts the turns of a critical section, and fails if two overlap or if a fencing
// token does not increase.
type exclusive struct {
	name         string
	token, turns int64
	holders      int32
}

func (e *exclusive) hold(token int64) {
	if atomic.AddInt32(&e.holders, 1) != 1 {
		log.Fatalf("%s: two holders at once", e.name)
	}
	if last := atomic.SwapInt64(&e.token, token); token <= last {
		log.Fatalf("%s: revision %d follows %d", e.name, token, last)
	}
	time.Sleep(5 * time.Millisecond)
	atomic.AddInt64(&e.turns, 1)
	atomic.AddInt32(&e.holders, -1)
}

func lock(session *concurrency.Session, section *exclusive) {
	mutex := concurrency.NewMutex(session, "/drill/mutex")
	retry(func() error { return mutex.Lock(background) })
	var owner *clientv3.GetResponse
	retry(func() (err error) {
		owner, err = session.Client().Get(background, mutex.Key())
		return err
	})
	if len(owner.Kvs) != 1 {
		log.Fatal("mutex: the holder's key is missing")
	}
	section.hold(owner.Kvs[0].CreateRevision)
	retry(func() error { return mutex.Unlock(background) })
}

func lead(session *concurrency.Session, name string, section *exclusive) {
	election := concurrency.NewElection(session, "/drill/election")
	retry(func() error { return election.Campaign(background, name) })
	retry(func() error { return election.Proclaim(background, name+" leads") })
	var leader *clientv3.GetResponse
	retry(func() (err error) {
		leader, err = election.Leader(background)
		return err
	})
	if value := string(leader.Kvs[0].Value); value != name+" leads" {
		log.Fatalf("election: %s won, but the leader's value is %q", name, value)
	}
	section.hold(election.Rev())
	// Resign forgets the key even if it fails, so it cannot be retried.
	key := election.Key()
	if election.Resign(background) != nil {
		retry(func() error {
			_, err := session.Client().Delete(background, key)
			return err
		})
	}
}

func account(i int) string { return fmt.Sprintf("/drill/account/%d", i%accounts) }

func balance(stm concurrency.STM, i int) int {
	amount, err := strconv.Atoi(stm.Get(account(i)))
	must(err)
	return amount
}

// transfer moves one unit between two accounts, after checking that its snapshot is consistent.
func transfer(client *clientv3.Client, from int) error {
	_, err := concurrency.NewSTM(client, func(stm concurrency.STM) error {
		total := 0
		for i := 0; i < accounts; i++ {
			total += balance(stm, i)
		}
		if total != accounts*opening {
			log.Fatalf("STM: the accounts add up to %d", total)
		}
		stm.Put(account(from), strconv.Itoa(balance(stm, from)-1))
		stm.Put(account(from+1), strconv.Itoa(balance(stm, from+1)+1))
		return nil
	})
	return err
}

func main() {
	running, _ := signal.NotifyContext(background, syscall.SIGTERM)
	client, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(os.Args[1], ",")})
	must(err)
	for i := 0; i < accounts; i++ {
		_, err := client.Put(background, account(i), strconv.Itoa(opening))
		must(err)
	}
	mutex, election := &exclusive{name: "mutex"}, &exclusive{name: "election"}
	var transfers int64
	var group sync.WaitGroup
	repeat := func(step func(turn int)) {
		group.Add(1)
		go func() {
			defer group.Done()
			for turn := 0; turn == 0 || running.Err() == nil; turn++ {
				step(turn)
			}
		}()
	}
	for i := 0; i < workers; i++ {
		name := fmt.Sprintf("worker %d", i)
		session, err := concurrency.NewSession(client)
		must(err)
		repeat(func(int) { lock(session, mutex) })
		repeat(func(int) { lead(session, name, election) })
		repeat(func(turn int) {
			retry(func() error { return transfer(client, turn) })
			atomic.AddInt64(&transfers, 1)
			time.Sleep(20 * time.Millisecond)
		})
	}
	fmt.Println("running")
	group.Wait()
	retry(func() error { return transfer(client, 0) })
	fmt.Printf("done: %d locks, %d elections, %d STM transfers\n", mutex.turns, election.turns, transfers)
}
