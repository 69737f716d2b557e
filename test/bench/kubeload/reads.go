package main

import (
	"io"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	pageKeys         = 500
	listCallers      = 4
	catchUpRevisions = 20_000
)

// repeated measures a read, and repeats it for -read-time, since a short one would measure noise.
func repeated(read func(*meter)) result {
	m := startMeter()
	for read(m); time.Since(m.began) < *readTime; {
		read(m)
	}
	return m.stop()
}

func expectKeys(what string, got, want int) {
	if got != want {
		fail("%s returned %d keys instead of %d", what, got, want)
	}
}

func get(r *resource) result {
	indexes := sampled(shuffled(r.existing()))
	return repeated(func(m *meter) {
		inParallel(*callers, len(indexes), func(i int) {
			key, sent := r.objects[indexes[i]].key, time.Now()
			kvs := must(client.Get(background, key)).Kvs
			m.note(sent, 1, r.checkCurrent(kvs))
			expectKeys(key, len(kvs), 1)
			if string(kvs[0].Key) != key {
				fail("a get of %s returned %s", key, kvs[0].Key)
			}
		})
	})
}

func listNamespace(r *resource) result {
	var sizes [namespaces]int
	for _, index := range r.existing() {
		sizes[index%namespaces]++
	}
	order := shuffled(upTo(namespaces))
	if *sample > 0 {
		order = order[:min(namespaces, max(listCallers, *sample/max(1, sizes[0])))]
	}
	return repeated(func(m *meter) {
		inParallel(listCallers, len(order), func(i int) {
			prefix, sent := r.namespace(order[i]), time.Now()
			kvs := must(client.Get(background, prefix, clientv3.WithPrefix())).Kvs
			m.note(sent, len(kvs), r.checkCurrent(kvs))
			expectKeys(prefix, len(kvs), sizes[order[i]])
		})
	})
}

// list reads all pages at the revision of the first, as kube-apiserver does.
func list(r *resource) result {
	want, end := len(r.existing()), clientv3.WithRange(clientv3.GetPrefixRangeEnd(r.prefix))
	return repeated(func(m *meter) {
		for from, revision, left := r.prefix, int64(0), want; left > 0; left -= pageKeys {
			sent := time.Now()
			page := must(client.Get(background, from, end, clientv3.WithLimit(pageKeys), clientv3.WithRev(revision)))
			m.note(sent, len(page.Kvs), r.checkCurrent(page.Kvs))
			expectKeys("a page", len(page.Kvs), min(left, pageKeys))
			expectKeys("the count of a page", int(page.Count), left)
			from = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
			if revision == 0 {
				revision = page.Header.Revision
			}
		}
	})
}

func keysOnly(r *resource) result {
	want := len(r.existing())
	return repeated(func(m *meter) {
		sent := time.Now()
		kvs := must(client.Get(background, r.prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())).Kvs
		m.note(sent, len(kvs), 0)
		expectKeys("keys_only", len(kvs), want)
	})
}

func rangeStream(r *resource) result {
	want := len(r.existing())
	return repeated(func(m *meter) {
		sent, count, size := time.Now(), 0, 0
		for chunk := range must(client.GetStream(background, r.prefix, clientv3.WithPrefix())) {
			check(chunk.Err())
			progress.Add(1)
			count += len(chunk.Kvs)
			size += r.checkCurrent(chunk.Kvs)
		}
		m.note(sent, count, size)
		expectKeys("RangeStream", count, want)
	})
}

// catchUp needs a history that ends with writes of this resource, and is not compacted.
func catchUp(r *resource) result {
	now, back := currentRevision(), min(catchUpRevisions, len(r.objects))
	return repeated(func(m *meter) {
		sent := time.Now()
		m.note(sent, back, r.watch(now-int64(back)).await(now))
	})
}

func snapshot(r *resource) result {
	live := 0
	for _, index := range r.existing() {
		live += len(r.value(index, r.objects[index].version))
	}
	buffer := make([]byte, 1<<20)
	return repeated(func(m *meter) {
		sent, size := time.Now(), 0
		stream := must(client.SnapshotWithVersion(background)).Snapshot
		defer stream.Close()
		for {
			n, err := stream.Read(buffer)
			size += n
			progress.Add(1)
			if err == io.EOF {
				break
			}
			check(err)
		}
		// It counts keys, not bytes: a file with more free pages is no better snapshot.
		m.note(sent, len(r.existing()), size)
		if size < live {
			fail("the snapshot has %d bytes, but the values alone have %d", size, live)
		}
	})
}
