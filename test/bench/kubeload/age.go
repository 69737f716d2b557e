package main

// The clients of `npm run bench -- age`. The process reads one order on each line, and answers it with a line of JSON.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	// What does not work again within this time counts as lost.
	agePatience   = 30 * time.Second
	probeRequests = 6_000
	probeCallers  = 16
	probeKeys     = 1_000
)

var (
	age             = flag.Bool("age", false, "runs the clients that grow old instead of phases")
	oldLeaseSeconds = flag.Int64("lease-seconds", 10, "with -age: the TTL of the old client that has all endpoints")

	oldClients []*oldClient
	// One client of root for each member.
	roots []*clientv3.Client

	lossesLock sync.Mutex
	losses     = map[string]int{}
)

type ageAnswer struct {
	Value any    `json:"value"`
	Error string `json:"error,omitempty"`
	// How often each thing was lost since the last answer.
	Losses map[string]int `json:"losses"`
}

var ageOrders = map[string]func(ctx context.Context, member int) (any, error){
	"check":  checkOldClients,
	"count":  countUse,
	"leader": func(ctx context.Context, _ int) (any, error) { return findLeader(ctx) },
	"lead":   moveLeader,
	"tidy":   tidy,
	"probe":  probe,
	"pause":  func(context.Context, int) (any, error) { turnover.Lock(); return nil, nil },
	"resume": func(context.Context, int) (any, error) { turnover.Unlock(); return nil, nil },
}

func runAge() {
	members := split(*endpoints)
	addTenants("registry")
	for _, member := range members {
		roots = append(roots, connectLikeKubernetes(member))
	}
	must(roots[0].RoleGrantPermission(background, "registry", "compact_rev_key", "", clientv3.PermissionType(clientv3.PermRead)))
	oldClients = append(oldClients, startOldClient("all endpoints", members, *oldLeaseSeconds))
	for i, member := range members {
		// This client has to sit out a fault of its member, which may begin when a third of the TTL has passed.
		ttl := *oldLeaseSeconds + int64(interval.Seconds()*3/2)
		oldClients = append(oldClients, startOldClient(fmt.Sprintf("only m%d", i), []string{member}, ttl))
	}
	go arrive(background, visitorsPerSecond, 1, func(i int) { unlessPaused(func(ctx context.Context) { visit(ctx, i) }) })
	for {
		line, err := orders.ReadString('\n')
		if err != nil {
			return
		}
		fmt.Println(string(must(json.Marshal(obey(strings.Fields(line))))))
	}
}

func obey(words []string) (answer ageAnswer) {
	ctx, cancel := context.WithTimeout(background, 4*agePatience)
	defer cancel()
	value, err := ageOrders[words[0]](ctx, must(strconv.Atoi(words[1])))
	if answer.Value = value; err != nil {
		answer.Error = err.Error()
	}
	lossesLock.Lock()
	defer lossesLock.Unlock()
	answer.Losses, losses = losses, map[string]int{}
	return answer
}

func lose(format string, arguments ...any) {
	lossesLock.Lock()
	defer lossesLock.Unlock()
	losses[fmt.Sprintf(format, arguments...)]++
}

// persist repeats `attempt` until it succeeds or `ctx` ends. The error of an attempt that was cut short says least.
func persist(ctx context.Context, timeout time.Duration, attempt func(context.Context) error) error {
	for before := error(nil); ; time.Sleep(50 * time.Millisecond) {
		limited, cancel := context.WithTimeout(ctx, timeout)
		err := attempt(limited)
		cancel()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return cmp.Or(before, err)
		}
		before = err
	}
}

// checkOldClients returns the seconds until each client could renew, watch, and list.
func checkOldClients(ctx context.Context, _ int) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, agePatience)
	defer cancel()
	began, seconds := time.Now(), map[string]float64{}
	var lock sync.Mutex
	var checks sync.WaitGroup
	for _, c := range oldClients {
		for verb, attempt := range map[string]func(context.Context) error{"renew": c.tryRenew, "watch": c.tryWatch, "list": c.tryList} {
			checks.Go(func() {
				if err := persist(ctx, requestTimeout, attempt); err != nil {
					lose("%s: cannot %s: %v", c.name, verb, err)
				}
				lock.Lock()
				defer lock.Unlock()
				seconds[c.name+": "+verb] = time.Since(began).Seconds()
			})
		}
	}
	checks.Wait()
	return seconds, nil
}

// countUse tells how old the streams are, and how much has come and gone.
func countUse(context.Context, int) (any, error) {
	counts := map[string]int64{"visitors": visitors.Load(), "passing watchers": passingWatchers.Load()}
	for _, c := range oldClients {
		counts["revision"] = max(counts["revision"], c.watchedUpTo[0].Load())
		for name, use := range map[string]*streamUse{"keep-alive": &c.renewals, "watch": &c.watches} {
			counts[c.name+": "+name+" streams"] = use.opened.Load()
			counts[c.name+": "+name+" bytes"] = use.sentBytes.Load()
		}
	}
	return counts, nil
}

func findLeader(ctx context.Context) (leader int, err error) {
	err = persist(ctx, requestTimeout, func(ctx context.Context) error {
		for i, root := range roots {
			if status, err := root.Status(ctx, root.Endpoints()[0]); err == nil && status.Leader == status.Header.MemberId {
				leader = i
				return nil
			}
		}
		return errors.New("there is no leader")
	})
	return leader, err
}

func moveLeader(ctx context.Context, to int) (any, error) {
	return nil, persist(ctx, requestTimeout, func(ctx context.Context) error {
		leader, err := findLeader(ctx)
		if err != nil || leader == to {
			return err
		}
		status, err := roots[to].Status(ctx, roots[to].Endpoints()[0])
		if err == nil {
			_, err = roots[leader].MoveLeader(ctx, status.Header.MemberId)
		}
		return err
	})
}

// tidy removes what the heavy tenant has left, and all history.
func tidy(ctx context.Context, _ int) (any, error) {
	return nil, persist(ctx, 2*agePatience, func(ctx context.Context) error {
		root := roots[0]
		if _, err := root.Delete(ctx, "/heavy/", underPrefix); err != nil {
			return err
		}
		listed, err := root.Leases(ctx)
		if err != nil {
			return err
		}
		left := slices.DeleteFunc(listed.Leases, func(lease clientv3.LeaseStatus) bool { return isChosen(lease.ID) })
		// A lease may expire meanwhile. Any other failure shows in the next call.
		inParallel(50, len(left), func(i int) { root.Revoke(ctx, left[i].ID) })
		return compactAll(ctx, root)
	})
}

// compactAll first lets the old watchers catch up. Otherwise a member would have the right to cancel them.
func compactAll(ctx context.Context, root *clientv3.Client) error {
	mark, err := root.Put(ctx, oldWatchedPrefix+"mark", "")
	if err != nil {
		return err
	}
	waiting, cancel := context.WithTimeout(ctx, agePatience)
	defer cancel()
	for _, c := range oldClients {
		if err := c.awaitEvents(waiting, mark.Header.Revision); err != nil {
			lose("%s: %v", c.name, err)
		}
	}
	if _, err = root.Compact(ctx, mark.Header.Revision, clientv3.WithCompactPhysical()); errors.Is(err, rpctypes.ErrCompacted) {
		return nil
	}
	return err
}

type probeCost struct {
	Requests         int     `json:"requests"`
	ClientCPUSeconds float64 `json:"clientCpuSeconds"`
}

// probe sends the same requests each time, on the old connections.
func probe(ctx context.Context, _ int) (any, error) {
	var failed atomic.Pointer[error]
	before := clientCPUSeconds()
	inParallel(probeCallers, probeRequests, func(i int) {
		key := fmt.Sprintf("%sprobe/%04d", bystanderPrefix, i/4%probeKeys)
		op := clientv3.OpGet(key)
		switch {
		case i%100 == 1:
			op = clientv3.OpPut(oldWatchedPrefix+"probe", "")
		case i%4 == 0:
			op = clientv3.OpPut(key, heavyValue(i, 500))
		case i%8 == 2:
			op = clientv3.OpGet(key[:len(key)-1], underPrefix)
		}
		if _, err := oldClients[mix(uint64(i))%uint64(len(oldClients))].Do(ctx, op); err != nil {
			failed.Store(&err)
		}
	})
	if err := failed.Load(); err != nil {
		return nil, *err
	}
	return probeCost{probeRequests, clientCPUSeconds() - before}, nil
}
