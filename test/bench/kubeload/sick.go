// The client of `npm run bench -- sick`. sick-trial.ts explains its input and output.

package main

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	getEvery       = time.Second / 25
	requestTimeout = 5 * time.Second
	goodWithin     = 250 * time.Millisecond
	leaseSeconds   = 8
	// Watches and leases are still judged after the fault, since a member that wakes up may act on what it believed before.
	recovery      = 3 * time.Second
	compactEvery  = 10 * time.Second
	watchedPrefix = "/watched/"
)

var (
	sick    = flag.Bool("sick", false, "runs the trial of a sick member instead of phases")
	pinned  = flag.String("pinned", "", "with -sick: the requests, and the watch and the lease of this endpoint, know no other")
	service = flag.String("service", "", "with -sick: there is one client for each member, and each knows only this balancer")
	polls   = flag.Bool("poll", false, "with -sick: all gets read one key")
	isBusy  = flag.Bool("busy", false, "with -pinned: that client sends 200 puts a second, and has 50 watchers and large lists")
	floods  = flag.Bool("flood", false, "with -sick: -callers further callers write as fast as they can")
)

type outcome struct {
	Requests int64 `json:"requests"`
	// Requests that failed or took longer than goodWithin.
	Bad int64 `json:"bad"`
	// Those of them that got an error, or no answer within requestTimeout.
	Failed int64 `json:"failed"`
	// The longest time without an event, of any watch.
	SilenceSeconds float64 `json:"silenceSeconds"`
	// How often the client library gave up a watch. kube-apiserver would list again.
	WatchesEnded int `json:"watchesEnded"`
	LeasesEnded  int `json:"leasesEnded"`
	// The writes of -flood that succeeded.
	Flooded int64        `json:"flooded"`
	Busy    *busyOutcome `json:"busy,omitempty"`
}

func runSickTrial() {
	if *isBusy && *pinned == "" {
		fail("-busy needs -pinned")
	}
	all := split(*endpoints)
	client = connectLikeKubernetes(all...)
	inParallel(*callers, *keys, func(i int) { check(put(client, watchedPrefix, i)) })
	var residents []*resident
	measured := &load{clients: []*clientv3.Client{client}, putsPerGet: 1}
	if *service == "" {
		for _, endpoint := range all {
			residents = append(residents, settle(endpoint, all))
		}
	} else {
		measured.clients = nil
		for range all {
			r := settle(*service, []string{*service})
			residents, measured.clients = append(residents, r), append(measured.clients, r.client)
		}
	}
	var busy *busyClient
	if *pinned != "" {
		measured.clients = []*clientv3.Client{connectLikeKubernetes(*pinned)}
		// The other members have clients too, whose writes the watches must report.
		others := slices.DeleteFunc(slices.Clone(all), func(endpoint string) bool { return endpoint == *pinned })
		healthy := connectLikeKubernetes(others...)
		go (&load{clients: []*clientv3.Client{healthy}, putsPerGet: 1}).run()
		if *isBusy {
			measured.putsPerGet = busyPutsPerGet
			busy = startBusyClient(measured, healthy)
		}
	}
	go measured.run()
	// The next renewal, about three seconds later, shows where each stream is now. Meanwhile the load warms the members up.
	for _, r := range residents {
		<-r.renewed
	}
	if busy != nil {
		time.Sleep(listEvery)
	}
	fmt.Println("ready")
	input := bufio.NewReader(os.Stdin)
	must(input.ReadString('\n'))

	for _, r := range residents {
		r.begin()
	}
	var flooded atomic.Int64
	during, stop := context.WithCancel(background)
	if *floods {
		flood(during, connectLikeKubernetes(all...), &flooded)
	}
	must(input.ReadString('\n'))
	if *service != "" {
		// Nothing can help these clients before the member has left the balancer.
		for _, r := range residents {
			r.change(func() { r.lastEvent, r.silence = time.Now(), 0 })
		}
	}
	measured.isCounting.Store(true)
	countedFrom := time.Now()
	must(input.ReadString('\n'))
	stop()
	measured.isCounting.Store(false)
	countedTo := time.Now()
	time.Sleep(recovery)

	total := outcome{Requests: measured.sent.Load(), Failed: measured.failed.Load(), Flooded: flooded.Load()}
	total.Bad = total.Requests - measured.good.Load()
	for _, r := range residents {
		r.addTo(&total)
	}
	for _, r := range residents {
		if r.hasLostLease() {
			total.LeasesEnded++
		}
	}
	if busy != nil {
		total.Busy = busy.finish(countedFrom, countedTo)
	}
	check(json.NewEncoder(os.Stdout).Encode(total))
}

func connectLikeKubernetes(endpoints ...string) *clientv3.Client {
	return connect(withKubernetesTimeouts(clientv3.Config{Endpoints: endpoints}))
}

// The settings are those of k8s.io/apiserver/pkg/storage/storagebackend/factory/etcd3.go.
func withKubernetesTimeouts(config clientv3.Config) clientv3.Config {
	config.DialTimeout, config.DialKeepAliveTime, config.DialKeepAliveTimeout = 20*time.Second, 30*time.Second, 10*time.Second
	return config
}

func nextValue() string {
	if *isBusy {
		return stampedValue()
	}
	const bytesMin, bytesMax = 512, 8 << 10
	return string(text[rand.IntN(len(text)-bytesMax):][:bytesMin+rand.IntN(bytesMax-bytesMin+1)])
}

func put(c *clientv3.Client, prefix string, index int) error {
	ctx, cancel := context.WithTimeout(background, requestTimeout)
	defer cancel()
	_, err := c.Put(ctx, fmt.Sprint(prefix, index), nextValue())
	return err
}

func getOne(c *clientv3.Client, prefix string, index int) error {
	ctx, cancel := context.WithTimeout(background, requestTimeout)
	defer cancel()
	response, err := c.Get(ctx, fmt.Sprint(prefix, index))
	if err == nil && len(response.Kvs) != 1 {
		fail("%s%d is missing", prefix, index)
	}
	return err
}

// A load sends requests at a fixed rate, whether or not earlier ones have been answered.
type load struct {
	clients    []*clientv3.Client
	putsPerGet int
	isCounting atomic.Bool
	sent, good atomic.Int64
	failed     atomic.Int64
	// How late the counted requests were sent.
	lag meter
}

func (l *load) run() {
	random := rand.New(rand.NewPCG(3, 3))
	requests := append(slices.Repeat([]func(*clientv3.Client, string, int) error{put}, l.putsPerGet), getOne)
	for due, turn := time.Now(), 0; ; turn++ {
		c := l.clients[turn%len(l.clients)]
		// In a fixed order, the client's round robin could send all puts to one member.
		for _, which := range random.Perm(len(requests)) {
			due = due.Add(getEvery / time.Duration(len(requests)))
			time.Sleep(time.Until(due))
			index, deadline, counts := random.IntN(*keys), due.Add(goodWithin), l.isCounting.Load()
			if *polls && which == l.putsPerGet {
				index = 0
			}
			if counts {
				l.sent.Add(1)
				l.lag.note(due, 1, 0)
			}
			go func() {
				err := requests[which](c, watchedPrefix, index)
				if counts && err != nil {
					l.failed.Add(1)
				} else if counts && time.Now().Before(deadline) {
					l.good.Add(1)
				}
			}()
		}
	}
}

// flood ignores errors, which the measured requests show as well. Compactions keep a long run within the quota.
func flood(during context.Context, c *clientv3.Client, written *atomic.Int64) {
	for range *callers {
		go func() {
			for during.Err() == nil {
				if put(c, "/flood/", rand.IntN(10_000)) == nil {
					written.Add(1)
				}
			}
		}()
	}
	go func() {
		for during.Err() == nil {
			response, err := c.Get(during, "/")
			time.Sleep(compactEvery)
			if err == nil {
				c.Compact(during, response.Header.Revision)
			}
		}
	}()
}

// A resident is a client with a watch and a renewed lease, both begun on one member.
type resident struct {
	client   *clientv3.Client
	endpoint string
	memberID uint64
	lease    clientv3.LeaseID
	// Closed by the second renewal, or by the end of the lease.
	renewed chan struct{}
	// Optional. It is called with the lock held.
	onEvent func(*clientv3.Event)

	sync.Mutex
	// The members that answered last.
	watchAt, leaseAt uint64
	lastEvent        time.Time
	silence          time.Duration
	watchesEnded     int
	isLeaseEnded     bool
}

// settle learns the other endpoints only after its streams are open. They stay where they are, and may move once they end.
func settle(endpoint string, all []string) *resident {
	c := connectLikeKubernetes(endpoint)
	granted := must(c.Grant(background, leaseSeconds))
	r := &resident{client: c, endpoint: endpoint, memberID: granted.MemberId, lease: granted.ID, renewed: make(chan struct{})}
	renewals := must(c.KeepAlive(background, r.lease))
	<-renewals
	events := c.Watch(clientv3.WithRequireLeader(background), watchedPrefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	created := <-events
	check(created.Err())
	if endpoint != *pinned {
		c.SetEndpoints(all...)
	}
	go r.follow(c, events, created.Header.Revision)
	go func() {
		report := sync.OnceFunc(func() { close(r.renewed) })
		defer report()
		for renewal := range renewals {
			r.change(func() { r.leaseAt = renewal.MemberId })
			report()
		}
		r.change(func() { r.isLeaseEnded = true })
	}()
	return r
}

func (r *resident) change(change func()) {
	r.Lock()
	defer r.Unlock()
	change()
}

// follow opens the watch again whenever the library gives it up, and fails if an event is lost or repeated.
func (r *resident) follow(c clientv3.Watcher, events clientv3.WatchChan, revision int64) {
	versions := map[string]int64{}
	for {
		for response := range events {
			if response.CompactRevision != 0 {
				revision = response.CompactRevision - 1
				clear(versions)
			}
			for _, event := range response.Events {
				key := string(event.Kv.Key)
				if before, isKnown := versions[key]; isKnown && event.Kv.Version != before+1 {
					fail("the watch of %s got version %d of %s after version %d", r.endpoint, event.Kv.Version, key, before)
				}
				versions[key], revision = event.Kv.Version, event.Kv.ModRevision
				r.change(func() {
					r.silence = max(r.silence, time.Since(r.lastEvent))
					r.watchAt, r.lastEvent = response.Header.MemberId, time.Now()
					if r.onEvent != nil {
						r.onEvent(event)
					}
				})
			}
		}
		r.change(func() { r.watchesEnded++ })
		time.Sleep(100 * time.Millisecond)
		events = watchAfter(c, revision)
	}
}

func watchAfter(c clientv3.Watcher, revision int64) clientv3.WatchChan {
	return c.Watch(clientv3.WithRequireLeader(background), watchedPrefix, clientv3.WithPrefix(), clientv3.WithRev(revision+1))
}

func (r *resident) begin() {
	r.change(func() {
		if r.isLeaseEnded {
			fail("before the fault, the lease of %s has ended: is the machine busy?", r.endpoint)
		}
		if r.watchAt != r.memberID || r.leaseAt != r.memberID {
			fail("before the fault, %s (%x) has its watch at %x and its lease at %x", r.endpoint, r.memberID, r.watchAt, r.leaseAt)
		}
		r.lastEvent, r.silence, r.watchesEnded = time.Now(), 0, 0
	})
}

func (r *resident) addTo(total *outcome) {
	r.change(func() {
		total.SilenceSeconds = max(total.SilenceSeconds, r.silence.Seconds(), time.Since(r.lastEvent).Seconds())
		total.WatchesEnded += r.watchesEnded
	})
}

// A lease has ended if the library has given it up, or if the cluster has, which the library may not know yet.
func (r *resident) hasLostLease() (isLost bool) {
	for range 12 {
		ctx, cancel := context.WithTimeout(background, requestTimeout)
		response, err := client.TimeToLive(ctx, r.lease)
		cancel()
		if err == nil {
			r.change(func() { isLost = r.isLeaseEnded || response.TTL < 0 })
			return isLost
		}
		time.Sleep(time.Second)
	}
	fail("the cluster does not answer after the fault")
	return
}
