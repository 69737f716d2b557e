package main

// A client that keeps its connections, leases, and watchers for a whole run of `age`.

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

const (
	oldWatchedPrefix = bystanderPrefix + "watched/"
	oldLeases        = 100
	oldWatchers      = 10
	// A stream is old once it has sent this much, which is more than its flow-control window.
	oldStreamBytes = 5 << 20
)

// The old clients choose their lease IDs downward from the highest.
var oldLeaseIDs atomic.Int64

type oldClient struct {
	*clientv3.Client
	name              string
	ttl               int64
	renewals, watches streamUse
	// The revision of each watcher's last event.
	watchedUpTo [oldWatchers]atomic.Int64
}

type streamUse struct {
	// More than one if the library had to replace the stream.
	opened atomic.Int64
	// By the current stream.
	sentBytes atomic.Int64
}

func (use *streamUse) isYoung() bool { return use.sentBytes.Load() < oldStreamBytes }

func startOldClient(name string, members []string, ttl int64) *oldClient {
	c := &oldClient{name: name, ttl: ttl}
	config := withKubernetesTimeouts(bystanderConfig(background, net.IPv4(127, 0, 0, 2), members))
	config.DialOptions = append(config.DialOptions, grpc.WithChainStreamInterceptor(c.intercept))
	c.Client = must(clientv3.New(config))
	inParallel(10, oldLeases, func(i int) { go c.hold(i, must(c.acquire(background, i))) })
	revision := must(c.Get(background, bystanderPrefix)).Header.Revision
	for i := range c.watchedUpTo {
		go c.follow(&c.watchedUpTo[i], revision+1)
	}
	go arrive(background, 5, 1, func(int) {
		unlessPaused(func(ctx context.Context) { c.Put(ctx, oldWatchedPrefix+name, "") })
	})
	go c.turnWatchersOver()
	return c
}

func (c *oldClient) intercept(
	ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, conn, method, options...)
	if err != nil {
		return nil, err
	}
	use := &c.renewals
	if method == pb.Watch_Watch_FullMethodName {
		use = &c.watches
	}
	use.opened.Add(1)
	use.sentBytes.Store(0)
	return agingStream{stream, use}, nil
}

type agingStream struct {
	grpc.ClientStream
	use *streamUse
}

// An unknown field, which servers skip.
var padding = protowire.AppendBytes(protowire.AppendTag(nil, 1000, protowire.BytesType), make([]byte, 1000))

// SendMsg pads and repeats the renewals of a young stream. At 15 bytes each, they would take hours to use up its window.
func (s agingStream) SendMsg(message any) (err error) {
	copies := 1
	if renewal, isRenewal := message.(*pb.LeaseKeepAliveRequest); isRenewal && s.use.isYoung() {
		renewal.ProtoReflect().SetUnknown(padding)
		copies = 16
	}
	for ; copies > 0 && err == nil; copies-- {
		s.use.sentBytes.Add(int64(proto.Size(message.(proto.Message))))
		err = s.ClientStream.SendMsg(message)
	}
	return err
}

func grantAs(ctx context.Context, c *clientv3.Client, id, ttl int64) (clientv3.LeaseID, error) {
	_, err := clientv3.RetryLeaseClient(c).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: id, TTL: ttl}, grpc.WaitForReady(true))
	return clientv3.LeaseID(id), err
}

func (c *oldClient) grant(ctx context.Context) (clientv3.LeaseID, error) {
	return grantAs(ctx, c.Client, math.MaxInt64-oldLeaseIDs.Add(1)+1, c.ttl)
}

func (c *oldClient) lockPrefix() string { return bystanderPrefix + "locks/" + c.name + "/" }

func (c *oldClient) acquire(ctx context.Context, i int) (<-chan *clientv3.LeaseKeepAliveResponse, error) {
	lease, err := c.grant(ctx)
	if err == nil {
		_, err = c.Put(ctx, fmt.Sprint(c.lockPrefix(), i), "", clientv3.WithLease(lease))
	}
	if err != nil {
		return nil, err
	}
	return c.KeepAlive(background, lease)
}

// hold replaces a lost lease, so that the rest of the run still tells something.
func (c *oldClient) hold(i int, renewals <-chan *clientv3.LeaseKeepAliveResponse) {
	for {
		for range renewals {
		}
		lose("%s: a lease", c.name)
		persist(background, requestTimeout, func(ctx context.Context) (err error) {
			renewals, err = c.acquire(ctx, i)
			return err
		})
	}
}

// follow replaces a lost watcher. It does not require a leader, which would allow a member to cancel it.
func (c *oldClient) follow(upTo *atomic.Int64, from int64) {
	for ; ; from = 0 {
		versions := map[string]int64{}
		var reason error
		for response := range c.Watch(background, oldWatchedPrefix, underPrefix, clientv3.WithRev(from)) {
			reason = response.Err()
			for _, event := range response.Events {
				key := string(event.Kv.Key)
				if before, isKnown := versions[key]; isKnown && event.Kv.Version != before+1 {
					lose("%s: the order of events: version %d of %s came after %d", c.name, event.Kv.Version, key, before)
				}
				versions[key] = event.Kv.Version
				upTo.Store(event.Kv.ModRevision)
			}
		}
		lose("%s: a watcher: %v", c.name, reason)
		time.Sleep(time.Second)
	}
}

func (c *oldClient) awaitEvents(ctx context.Context, revision int64) error {
	for i := range c.watchedUpTo {
		for ; c.watchedUpTo[i].Load() < revision; time.Sleep(5 * time.Millisecond) {
			if ctx.Err() != nil {
				return errors.New("an old watcher is silent")
			}
		}
	}
	return nil
}

// tryRenew uses the old stream, which the library's KeepAliveOnce would not. The library sends only every half second.
func (c *oldClient) tryRenew(ctx context.Context) error {
	lease, err := c.grant(ctx)
	if err != nil {
		return err
	}
	renewals, err := c.KeepAlive(ctx, lease)
	if err == nil && <-renewals == nil {
		return errors.New("a new lease gets no renewal")
	}
	return err
}

// tryWatch expects an event at all old watchers, and at a new one on their stream.
func (c *oldClient) tryWatch(ctx context.Context) error {
	key := oldWatchedPrefix + "check of " + c.name
	written, err := c.Put(ctx, key, "")
	if err != nil {
		return err
	}
	if response := <-c.Watch(ctx, key, clientv3.WithRev(written.Header.Revision)); len(response.Events) == 0 {
		return errors.Join(errors.New("a new watcher gets no event"), response.Err())
	}
	return c.awaitEvents(ctx, written.Header.Revision)
}

// tryList also notices a lease that has expired without the client's knowledge.
func (c *oldClient) tryList(ctx context.Context) error {
	listed, err := c.Get(ctx, c.lockPrefix(), underPrefix)
	if err == nil && len(listed.Kvs) != oldLeases {
		return fmt.Errorf("only %d of %d leased keys exist", len(listed.Kvs), oldLeases)
	}
	return err
}
