// What -busy adds to the trial of a sick member: many watchers, and large lists.

package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	busyPutsPerGet = 8
	busyValueBytes = 512
	busyWatchers   = 50
	listedPrefix   = "/listed/"
	listedKeys     = 1000
	listedBytes    = 10_000
	listEvery      = 2 * time.Second
	listTimeout    = 15 * time.Second
	// An event is missing if it has not arrived this long after the fault.
	eventTimeout = 10 * time.Second
)

type busyOutcome struct {
	// The 99th percentile of the time from sending a put until a watcher has it. A missing event is late until the trial ends.
	EventSeconds  float64 `json:"eventSeconds"`
	Events        int     `json:"events"`
	EventsMissing int     `json:"eventsMissing"`
	// The mean. A list that fails counts as listTimeout.
	ListSeconds float64 `json:"listSeconds"`
	ListsFailed int     `json:"listsFailed"`
	// The 99th percentile of how late this program sent its requests.
	SendLagMs float64 `json:"sendLagMs"`
	// The CPU time that this program used each second.
	ClientCores float64 `json:"clientCores"`
}

var started = time.Now()

// stampedValue begins with the time at which it was made.
func stampedValue() string {
	stamp := binary.BigEndian.AppendUint64(nil, uint64(time.Since(started)))
	return string(stamp) + string(text[:busyValueBytes-len(stamp)])
}

type arrival struct{ sent, received time.Time }

// A timedWatch has a stream of its own, and notes when each event arrives.
type timedWatch struct {
	resident
	arrivals []arrival
}

func startTimedWatch(c *clientv3.Client, revision int64) *timedWatch {
	w := &timedWatch{resident: resident{endpoint: c.Endpoints()[0]}}
	w.onEvent = func(event *clientv3.Event) {
		sent := started.Add(time.Duration(binary.BigEndian.Uint64(event.Kv.Value)))
		w.arrivals = append(w.arrivals, arrival{sent, time.Now()})
	}
	watcher := clientv3.NewWatcher(c)
	go w.follow(watcher, watchAfter(watcher, revision), revision)
	return w
}

func (w *timedWatch) seen() (arrivals []arrival) {
	w.change(func() { arrivals = w.arrivals })
	return arrivals
}

type busyClient struct {
	load    *load
	watches []*timedWatch
	// Watches a healthy member, to learn which puts took effect. One that has failed may have.
	witness *timedWatch

	pendingLists sync.WaitGroup
	sync.Mutex
	listTimes   []time.Duration
	listsFailed int
}

// startBusyClient adds its watchers and lists to the connection of the load.
func startBusyClient(l *load, healthy *clientv3.Client) *busyClient {
	inParallel(*callers, listedKeys, func(i int) {
		must(healthy.Put(background, fmt.Sprint(listedPrefix, i), string(text[i*1000:][:listedBytes])))
	})
	revision := currentRevision()
	b := &busyClient{load: l, witness: startTimedWatch(healthy, revision)}
	for range busyWatchers {
		b.watches = append(b.watches, startTimedWatch(l.clients[0], revision))
	}
	go func() {
		for range time.Tick(listEvery) {
			if l.isCounting.Load() {
				b.pendingLists.Go(b.timeList)
			} else {
				go b.list()
			}
		}
	}()
	return b
}

func (b *busyClient) list() error {
	ctx, cancel := context.WithTimeout(background, listTimeout)
	defer cancel()
	response, err := b.load.clients[0].Get(ctx, listedPrefix, clientv3.WithPrefix())
	if err == nil && len(response.Kvs) != listedKeys {
		fail("a list has %d of %d keys", len(response.Kvs), listedKeys)
	}
	return err
}

func (b *busyClient) timeList() {
	sent := time.Now()
	err := b.list()
	took := time.Since(sent)
	b.Lock()
	defer b.Unlock()
	if err != nil {
		took = listTimeout
		b.listsFailed++
	}
	b.listTimes = append(b.listTimes, took)
}

// finish waits for the lists and for the events of the puts that were sent between the two times.
func (b *busyClient) finish(from, to time.Time) *busyOutcome {
	total := &busyOutcome{ClientCores: clientCPUSeconds() / time.Since(started).Seconds()}
	// All watches begin at one revision, so an event has the same position in each.
	expected := b.witness.seen()
	isBehind := func(w *timedWatch) bool { return len(w.seen()) < len(expected) }
	for slices.ContainsFunc(b.watches, isBehind) && time.Since(to) < eventTimeout {
		time.Sleep(100 * time.Millisecond)
	}
	var delays meter
	for _, w := range b.watches {
		seen := w.seen()
		for i, event := range expected {
			if event.sent.Before(from) || event.sent.After(to) {
				continue
			}
			received := time.Now()
			if i < len(seen) {
				received = seen[i].received
			} else {
				total.EventsMissing++
			}
			delays.latencies = append(delays.latencies, received.Sub(event.sent))
		}
	}
	total.Events, total.EventSeconds = len(delays.latencies), delays.percentileMs(99)/1000

	b.pendingLists.Wait()
	if total.Events == 0 || len(b.listTimes) == 0 {
		fail("only %d events and %d lists count: the fault is too short, or no put took effect", total.Events, len(b.listTimes))
	}
	for _, took := range b.listTimes {
		total.ListSeconds += took.Seconds() / float64(len(b.listTimes))
	}
	total.ListsFailed, total.SendLagMs = b.listsFailed, b.load.lag.percentileMs(99)
	return total
}
