package main

// What `age` uses once and gives up. Errors are expected, because this goes on during faults.

import (
	"context"
	"fmt"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	visitorsPerSecond   = 10
	visitorLeaseSeconds = 3
	// The IDs soon pass the integers that JavaScript's numbers can hold.
	firstVisitorLease = 1<<53 - 100
	// Less than the smallest window of a stream, so that a request never has to wait for memory.
	passingKeyBytes = 3_000
)

var (
	// Locked for writing while the members are measured.
	turnover                  sync.RWMutex
	visitors, passingWatchers atomic.Int64
)

// unlessPaused reports whether it has called `work`.
func unlessPaused(work func(context.Context)) bool {
	if !turnover.TryRLock() {
		return false
	}
	defer turnover.RUnlock()
	ctx, cancel := context.WithTimeout(background, requestTimeout)
	defer cancel()
	work(ctx)
	return true
}

// isChosen tells the leases of the old clients and the visitors from those whose ID a member has made up.
func isChosen(id clientv3.LeaseID) bool {
	return id > math.MaxInt64-1<<32 || id >= firstVisitorLease && id < firstVisitorLease+1<<32
}

// visit has an address, a connection, a token, a prefix, a lease, and a watcher of its own. Every other visitor leaves without
// cleaning up.
func visit(ctx context.Context, i int) {
	members := split(*endpoints)
	address := net.IPv4(127, byte(1+i>>16%200), byte(i>>8), byte(i))
	c, err := clientv3.New(bystanderConfig(ctx, address, members[i%len(members):][:1]))
	if err != nil {
		return
	}
	defer c.Close()
	lease, err := grantAs(ctx, c, firstVisitorLease+int64(i), visitorLeaseSeconds)
	if err != nil {
		return
	}
	prefix := fmt.Sprintf("%svisitor-%d/", bystanderPrefix, i)
	written, err := c.Put(ctx, prefix+"key", heavyValue(i, 2_000), clientv3.WithLease(lease))
	if err != nil {
		return
	}
	_, err = c.KeepAliveOnce(ctx, lease)
	if response := <-c.Watch(ctx, prefix, underPrefix, clientv3.WithRev(written.Header.Revision)); err == nil && len(response.Events) > 0 {
		visitors.Add(1)
	}
	if i%2 == 0 {
		c.Revoke(ctx, lease)
	}
}

// turnWatchersOver creates and cancels watchers on the old stream, and hurries while that is young. During a pause, it only slows
// down: a stream keeps the token with which it was opened, and can create no watcher once that has expired.
func (c *oldClient) turnWatchersOver() {
	for i := 0; ; i++ {
		ctx, cancel := context.WithTimeout(background, requestTimeout)
		key := fmt.Sprintf("%spassing/%s/%0*d", bystanderPrefix, c.name, passingKeyBytes, i)
		isCreated := (<-c.Watch(ctx, key, clientv3.WithCreatedNotify())).Created
		cancel()
		if isCreated {
			passingWatchers.Add(1)
		}
		if isPaused := !unlessPaused(func(context.Context) {}); isPaused {
			time.Sleep(2 * time.Second)
		} else if !isCreated || !c.watches.isYoung() {
			time.Sleep(100 * time.Millisecond)
		}
	}
}
