// The phases of an ordinary day. Requests arrive at random at a fixed rate, whether or not earlier ones were answered.

package main

import (
	"context"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	// The page size with which kube-apiserver fills its cache.
	cachePageKeys = 10_000
	// Lets the members finish what the previous phase has left them to do.
	pause = 2 * time.Second
)

// day sends `rate` writes a second and as many gets, for -interval or until `beside` returns, whichever is later.
func day(rate int, beside func(*resource)) func(*resource) result {
	return func(r *resource) result {
		indexes := shuffled(r.existing())
		sentAt := make([]atomic.Pointer[time.Time], len(r.objects))
		before, gets, events := currentRevision(), new(meter), new(meter)
		// Each member has a watcher, as if it had a kube-apiserver beside it.
		var watchers []watcher
		for _, endpoint := range split(*endpoints) {
			own := connectLikeKubernetes(endpoint)
			defer own.Close()
			watchers = append(watchers, r.watchWith(own, before, func(key []byte) {
				events.note(*sentAt[r.indexOf(key)].Load(), 1, 0)
			}))
		}
		time.Sleep(pause)

		writes := startMeter()
		during, end := context.WithCancel(background)
		var load sync.WaitGroup
		// The writes take the keys in turn, so that two are hardly ever under way for the same key.
		load.Go(func() {
			arrive(during, rate, 1, func(i int) {
				index, now := indexes[i%len(indexes)], time.Now()
				sentAt[index].Store(&now)
				ctx, cancel := withDeadline()
				defer cancel()
				r.write(ctx, writes, index, false)
			})
		})
		load.Go(func() {
			arrive(during, rate, 2, func(i int) {
				key, sent := r.objects[indexes[mix(uint64(i))%uint64(len(indexes))]].key, time.Now()
				ctx, cancel := withDeadline()
				defer cancel()
				kvs := must(client.Get(ctx, key)).Kvs
				expectKeys(key, len(kvs), 1)
				gets.note(sent, 1, r.check(kvs[0]))
			})
		})
		beside(r)
		time.Sleep(*interval - time.Since(writes.began))
		end()
		load.Wait()
		for _, w := range watchers {
			w.await(before + int64(writes.result.Count))
		}
		measured := writes.stop()
		measured.GetP99Ms, measured.WatchP99Ms = gets.percentileMs(99), events.percentileMs(99)
		return measured
	}
}

// arrive starts requests at the times of a Poisson process, and waits for all of them. Every run has the same times.
func arrive(during context.Context, rate int, seed uint64, send func(int)) {
	var requests sync.WaitGroup
	gaps, due := rand.New(rand.NewPCG(seed, seed)), time.Now()
	for i := 0; rate > 0 && during.Err() == nil; i++ {
		requests.Go(func() { send(i) })
		due = due.Add(time.Duration(gaps.ExpFloat64() * float64(time.Second) / float64(rate)))
		time.Sleep(time.Until(due))
	}
	requests.Wait()
}

// In a day, requests have the deadline of kube-apiserver's.
func withDeadline() (context.Context, context.CancelFunc) {
	return context.WithTimeout(background, time.Minute)
}

func nothing(*resource) {}

// listEachSecond uses the connections of the other requests, as kube-apiserver does.
func listEachSecond(r *resource) {
	for due, end := time.Now(), time.Now().Add(*interval); due.Before(end) && time.Now().Before(end); due = due.Add(time.Second) {
		time.Sleep(time.Until(due))
		page := must(client.Get(background, r.prefix, clientv3.WithPrefix(), clientv3.WithLimit(cachePageKeys)))
		expectKeys("a page", len(page.Kvs), min(cachePageKeys, len(r.objects)))
		for _, kv := range page.Kvs {
			r.check(kv)
		}
	}
}

// upkeep compacts, saves a snapshot, and defragments one member after the other, on connections of its own.
func upkeep(*resource) {
	all := split(*endpoints)
	administrator := connectLikeKubernetes(all[0])
	defer administrator.Close()
	revision := currentRevision()
	// The watchers have the events up to that revision by then.
	time.Sleep(time.Second)
	must(administrator.Compact(background, revision, clientv3.WithCompactPhysical()))
	snapshot := must(administrator.SnapshotWithVersion(background)).Snapshot
	defer snapshot.Close()
	must(io.Copy(io.Discard, snapshot))
	for _, endpoint := range all {
		must(administrator.Defragment(background, endpoint))
	}
}
