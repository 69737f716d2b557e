package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// write sends the transaction with which kube-apiserver creates, updates or deletes an object.
func (r *resource) write(ctx context.Context, m *meter, index int, deletes bool) {
	o := &r.objects[index]
	change, value := clientv3.OpDelete(o.key), []byte(nil)
	if !deletes {
		change, value = clientv3.OpPut(o.key, ""), r.value(index, o.version+1)
		change.WithValueBytes(value)
	}
	commit := func() (*clientv3.TxnResponse, error) {
		txn := client.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(o.key), "=", o.revision)).Then(change)
		if o.version > 0 {
			txn = txn.Else(clientv3.OpGet(o.key))
		}
		return txn.Commit()
	}
	sent := time.Now()
	response, err := commit()
	// etcd lets updates time out while it defragments. The comparison makes it safe to repeat them, and their latency counts.
	isRepeated := false
	for isTimeout(err) && o.version > 0 && !deletes {
		fmt.Fprintf(os.Stderr, "kubeload: repeating the update of %s: %v\n", o.key, err)
		isRepeated = true
		response, err = commit()
	}
	check(err)
	m.note(sent, 1, len(value))
	revision := response.Header.Revision
	if !response.Succeeded {
		if !isRepeated {
			fail("%s is not at revision %d", o.key, o.revision)
		}
		// An earlier attempt must have been applied.
		kvs := response.Responses[0].GetResponseRange().Kvs
		if len(kvs) != 1 || kvs[0].Version != o.version+1 {
			fail("%s is not at version %d", o.key, o.version+1)
		}
		revision = kvs[0].ModRevision
	}
	o.version, o.revision = o.version+1, revision
	if deletes {
		o.version, o.revision = 0, 0
	}
}

// fill creates the objects quickly, a hundred in each transaction, for a benchmark that only needs a large store.
func fill(r *resource) result {
	const batch = 100
	indexes, m := shuffled(upTo(len(r.objects))), startMeter()
	inParallel(8, (len(indexes)+batch-1)/batch, func(i int) {
		var puts []clientv3.Op
		for _, index := range indexes[i*batch : min(len(indexes), (i+1)*batch)] {
			puts = append(puts, clientv3.OpPut(r.objects[index].key, string(r.value(index, 1))))
		}
		sent := time.Now()
		must(client.Txn(background).Then(puts...).Commit())
		m.note(sent, len(puts), 0)
	})
	return m.stop()
}

func isTimeout(err error) bool {
	return err == rpctypes.ErrTimeout || err == rpctypes.ErrTimeoutDueToLeaderFail || err == rpctypes.ErrTimeoutDueToConnectionLost
}

// A watcher follows a resource with prev_kv. Nothing else writes meanwhile, so each revision must bring exactly one event.
type watcher struct {
	cancel context.CancelFunc
	// The last revision to wait for, and then the size of all values received.
	until      chan int64
	valueBytes chan int
}

func (r *resource) watch(after int64) watcher { return r.watchWith(client, after, func([]byte) {}) }

func (r *resource) watchWith(client *clientv3.Client, after int64, onEvent func(key []byte)) watcher {
	ctx, cancel := context.WithCancel(background)
	responses := client.Watch(ctx, r.prefix, clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithRev(after+1))
	w := watcher{cancel, make(chan int64), make(chan int)}
	go func() {
		seen, size := after, 0
		for last := int64(-1); last < 0 || seen < last; {
			select {
			case last = <-w.until:
			case response, isOpen := <-responses:
				if !isOpen || response.Err() != nil {
					fail("the watch ended after revision %d: %v", seen, response.Err())
				}
				for _, event := range response.Events {
					seen++
					onEvent(event.Kv.Key)
					size += r.checkEvent(event, seen)
				}
				progress.Add(1)
			}
		}
		w.valueBytes <- size
	}()
	return w
}

func (r *resource) checkEvent(event *clientv3.Event, revision int64) (valueBytes int) {
	kv, previous := event.Kv, event.PrevKv
	if kv.ModRevision != revision {
		fail("the watcher got revision %d instead of %d", kv.ModRevision, revision)
	}
	if event.Type == mvccpb.PUT {
		valueBytes = r.check(kv)
		if kv.Version == 1 {
			return valueBytes
		}
	}
	if previous == nil || string(previous.Key) != string(kv.Key) || event.Type == mvccpb.PUT && previous.Version != kv.Version-1 {
		fail("the event at revision %d has a wrong prev_kv, or none", revision)
	}
	return valueBytes + r.check(previous)
}

// await returns the size of the values received, once the watcher has every event up to a revision.
func (w watcher) await(revision int64) int {
	defer w.cancel()
	w.until <- revision
	return <-w.valueBytes
}

// watched measures writes, until a watcher has all their events.
func (r *resource) watched(writes func(*meter)) result {
	before := currentRevision()
	w := r.watch(before)
	m := startMeter()
	writes(m)
	w.await(before + int64(m.result.Count))
	return m.stop()
}

func (r *resource) writeEach(indexes []int, deletes bool) result {
	return r.watched(func(m *meter) {
		inParallel(*callers, len(indexes), func(i int) { r.write(background, m, indexes[i], deletes) })
	})
}

func create(r *resource) result     { return r.writeEach(shuffled(upTo(len(r.objects))), false) }
func update(r *resource) result     { return r.writeEach(sampled(shuffled(r.existing())), false) }
func heartbeat(r *resource) result  { return r.writeEach(r.existing(), false) }
func deleteHalf(r *resource) result { return r.writeEach(sampled(half(shuffled(r.existing()))), true) }

func updateCompacting(r *resource) result {
	indexes := sampled(half(shuffled(r.existing())))
	return compacting(func() result { return r.writeEach(indexes, false) })
}

// compacting starts a compaction of all history together with a phase, and waits for both.
func compacting(phase func() result) result {
	revision, took := currentRevision(), make(chan time.Duration, 1)
	go func() {
		began := time.Now()
		must(client.Compact(background, revision, clientv3.WithCompactPhysical()))
		took <- time.Since(began)
	}()
	measured := phase()
	measured.CompactionSeconds = (<-took).Seconds()
	return measured
}
