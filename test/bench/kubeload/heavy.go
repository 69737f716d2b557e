package main

// The loads of the heavy tenant. ../heavy-rows.ts describes them. Its certificate names its user.

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	heavyPrefix          = "/heavy/keys/"
	heavyOtherKey        = "/heavy/other"
	connectionsPerMember = 2
	serviceConnections   = 8
	lastCallsTimeout     = 30 * time.Second
)

var (
	scale           = flag.Float64("scale", 1, "with -tenant: multiplies the numbers of keys, callers, and watchers")
	isBehindService = flag.Bool("behind-service", false, "with -tenant: there are eight connections, and each caller stays on one")

	heavyClients           []*clientv3.Client
	heavyDone, heavyFailed atomic.Int64
	underPrefix            = clientv3.WithPrefix()
)

type heavyOutcome struct {
	// Requests, events, deleted keys, or expired leases.
	PerSecond float64 `json:"perSecond"`
	Seconds   float64 `json:"seconds"`
	Failed    int64   `json:"failed"`
}

// A heavyLoad counts its work in heavyDone. It runs until `during` ends, unless it is a single operation.
type heavyLoad func(during context.Context)

// A heavyCall makes one request. `i` chooses its connection and its key.
type heavyCall func(ctx context.Context, i int) error

// Each of these writes the data that its load needs.
var heavyLoads = map[string]func() heavyLoad{
	"list": func() heavyLoad {
		fillHeavy(10_000, 4_000)
		return repeatToEnd(32, callOf(clientv3.OpGet(heavyPrefix, underPrefix)))
	},
	"txn-list": func() heavyLoad {
		fillHeavy(10_000, 4_000)
		ops := []clientv3.Op{clientv3.OpPut(heavyOtherKey, ""), clientv3.OpGet(heavyPrefix, underPrefix)}
		return repeatToEnd(32, callOf(clientv3.OpTxn(nil, ops, nil)))
	},
	"oldest": func() heavyLoad {
		fillHeavy(100_000, 20)
		return repeatOp(100, clientv3.OpGet(heavyPrefix, clientv3.WithFirstCreate()...))
	},
	"compare": func() heavyLoad {
		fillHeavy(100_000, 20)
		unchanged := clientv3.Compare(clientv3.Version(heavyPrefix), "=", 1).WithPrefix()
		return repeatOp(32, clientv3.OpTxn([]clientv3.Cmp{unchanged}, []clientv3.Op{clientv3.OpPut(heavyOtherKey, "")}, nil))
	},
	"pages": func() heavyLoad {
		fillHeavy(200, 1_000)
		return repeatOp(1_000, clientv3.OpGet(heavyPrefix, underPrefix))
	},
	"spread-lists": func() heavyLoad {
		return spreadLists(callOf(clientv3.OpGet(heavyPrefix, underPrefix)))
	},
	"streams": func() heavyLoad { return spreadLists(streamHeavy) },
	"gets": func() heavyLoad {
		fillHeavy(1, 100)
		return repeatOp(5_000, clientv3.OpGet(heavyKey(0)))
	},
	"import":   func() heavyLoad { return repeatPuts(256, 1_000_000, 500_000) },
	"puts":     func() heavyLoad { return repeatPuts(5_000, 100_000, 100) },
	"txn-puts": func() heavyLoad { return repeatCalls(256, putInTxn) },
	"one-member": func() heavyLoad {
		fillHeavy(1_000, 4_000)
		lister := heavyClients[0]
		heavyClients = []*clientv3.Client{must(connectHeavy(0)), must(connectHeavy(0))}
		lists := repeatCalls(32, func(ctx context.Context, _ int) error {
			_, err := lister.Get(ctx, heavyPrefix, underPrefix)
			return err
		})
		puts := repeatOp(5_000, clientv3.OpPut(heavyOtherKey, heavyValue(0, 100)))
		return func(during context.Context) {
			go lists(during)
			puts(during)
		}
	},
	"one-lease": func() heavyLoad {
		leased := clientv3.WithLease(must(heavyClient(0).Grant(background, 3_600)).ID)
		fillHeavy(10_000, 100, leased)
		return repeatPuts(64, 10_000, 100, leased)
	},
	"slow-readers":   readSlowly,
	"slow-uploads":   uploadSlowly,
	"watchers":       followOneKey,
	"resume":         resumeWatchers,
	"connections":    func() heavyLoad { return repeatCalls(200, getOnNewConnection) },
	"logins":         func() heavyLoad { return repeatCalls(100, logInImpatiently) },
	"expiry":         expireAtOnce,
	"delete":         func() heavyLoad { return deleteHeavy(fillHeavy(500_000, 20)) },
	"watched-delete": deleteWatched,
}

func runHeavyTenant() heavyOutcome {
	prepare := heavyLoads[*tenant]
	if prepare == nil {
		fail("there is no tenant %s", *tenant)
	}
	connections := connectionsPerMember * len(split(*endpoints))
	if *isBehindService {
		connections = serviceConnections
	}
	for i := range connections {
		heavyClients = append(heavyClients, must(connectHeavy(i)))
	}
	run := prepare()
	awaitStart()
	began := time.Now()
	// A timeout would give all requests the same deadline.
	during, stop := context.WithCancel(background)
	time.AfterFunc(*interval, stop)
	run(during)
	seconds := time.Since(began).Seconds()
	return heavyOutcome{float64(heavyDone.Load()) / seconds, seconds, heavyFailed.Load()}
}

func connectHeavy(i int) (*clientv3.Client, error) {
	config, members := tenantConfig(), split(*endpoints)
	config.Endpoints = []string{members[i%len(members)]}
	return clientv3.New(config)
}

func heavyClient(i int) *clientv3.Client { return heavyClients[i%len(heavyClients)] }
func heavyKey(i int) string              { return fmt.Sprintf("%s%07d", heavyPrefix, i) }
func heavyValue(i, size int) string {
	return string(text[mix(uint64(i))%uint64(len(text)-size):][:size])
}
func scaled(count int) int { return max(1, int(float64(count)**scale)) }

// fillHeavy returns the number of keys that it has written.
func fillHeavy(unscaled, valueBytes int, options ...clientv3.OpOption) int {
	const batch = 100
	count := scaled(unscaled)
	inParallel(3, (count+batch-1)/batch, func(number int) {
		var puts []clientv3.Op
		for i := number * batch; i < min(count, (number+1)*batch); i++ {
			puts = append(puts, clientv3.OpPut(heavyKey(i), heavyValue(i, valueBytes), options...))
		}
		must(heavyClient(number).Txn(background).Then(puts...).Commit())
	})
	return count
}

// repeatCalls sends each caller to the members in turn, as a client with all endpoints does. Behind a Service, a caller stays on
// its connection, so a member that answers sooner also gets more calls.
func repeatCalls(callers int, call heavyCall) heavyLoad {
	step := scaled(callers)
	if *isBehindService {
		step = (step + serviceConnections - 1) / serviceConnections * serviceConnections
	}
	return func(during context.Context) {
		for caller := range scaled(callers) {
			go func() {
				for i := caller; during.Err() == nil; i += step {
					if call(during, i) == nil {
						heavyDone.Add(1)
					} else if during.Err() == nil {
						heavyFailed.Add(1)
						time.Sleep(100 * time.Millisecond)
					}
				}
			}()
		}
		<-during.Done()
	}
}

func repeatOp(callers int, op clientv3.Op) heavyLoad { return repeatCalls(callers, callOf(op)) }

func callOf(op clientv3.Op) heavyCall {
	return func(ctx context.Context, i int) error {
		_, err := heavyClient(i).Do(ctx, op)
		return err
	}
}

func spreadLists(list heavyCall) heavyLoad {
	fillHeavy(1_000, 4_000)
	for i := len(heavyClients); i < scaled(200); i++ {
		heavyClients = append(heavyClients, must(connectHeavy(i)))
	}
	return repeatToEnd(200, list)
}

func streamHeavy(ctx context.Context, i int) error {
	chunks, err := heavyClient(i).GetStream(ctx, heavyPrefix, underPrefix)
	if err != nil {
		return err
	}
	for chunk := range chunks {
		err = errors.Join(err, chunk.Err())
	}
	return err
}

// repeatToEnd also waits for the calls in progress. A member sends large responses side by side, so they all end at about the same
// time, and the count at a fixed time would be a matter of luck.
func repeatToEnd(callers int, call heavyCall) heavyLoad {
	return func(during context.Context) {
		ctx, cancel := context.WithTimeout(background, *interval+lastCallsTimeout)
		defer cancel()
		var running sync.WaitGroup
		for caller := range scaled(callers) {
			running.Go(func() {
				for during.Err() == nil {
					if call(ctx, caller) == nil {
						heavyDone.Add(1)
					} else {
						heavyFailed.Add(1)
						time.Sleep(100 * time.Millisecond)
					}
				}
			})
		}
		running.Wait()
	}
}

func repeatPuts(callers, keys, valueBytes int, options ...clientv3.OpOption) heavyLoad {
	return repeatCalls(callers, func(ctx context.Context, i int) error {
		_, err := heavyClient(i).Put(ctx, heavyKey(i%scaled(keys)), heavyValue(i, valueBytes), options...)
		return err
	})
}

// putInTxn writes as many keys as a transaction may have by default.
func putInTxn(ctx context.Context, i int) error {
	puts := make([]clientv3.Op, 128)
	for at := range puts {
		number := i*len(puts) + at
		puts[at] = clientv3.OpPut(heavyKey(number%max(len(puts), scaled(100_000))), heavyValue(number, 100))
	}
	_, err := heavyClient(i).Txn(ctx).Then(puts...).Commit()
	return err
}

func getOnNewConnection(ctx context.Context, i int) error {
	c, err := connectHeavy(i)
	if err == nil {
		defer c.Close()
		_, err = c.Get(ctx, heavyOtherKey)
	}
	return err
}

func logInImpatiently(during context.Context, i int) error {
	ctx, cancel := context.WithTimeout(during, 2*time.Second)
	defer cancel()
	_, err := heavyClient(i).Authenticate(ctx, "heavy", tenantPassword)
	return err
}

func followOneKey() heavyLoad {
	inParallel(len(heavyClients), scaled(10_000), func(i int) {
		responses := heavyClient(i).Watch(background, heavyOtherKey)
		go func() {
			for response := range responses {
				heavyDone.Add(int64(len(response.Events)))
			}
			heavyFailed.Add(1)
		}()
	})
	writer := must(connectHeavy(0))
	return func(during context.Context) {
		arrive(during, 100, 2, func(i int) {
			if _, err := writer.Put(during, heavyOtherKey, heavyValue(i, 1_000)); err != nil && during.Err() == nil {
				heavyFailed.Add(1)
			}
		})
	}
}

// resumeWatchers starts each watcher again when it has caught up.
func resumeWatchers() heavyLoad {
	revisions := make([]int64, scaled(20_000))
	inParallel(100, len(revisions), func(i int) {
		revisions[i] = must(heavyClient(i).Put(background, heavyKey(i%1_000), heavyValue(i, 100))).Header.Revision
	})
	last := must(heavyClient(0).Put(background, heavyKey(0), "")).Header.Revision
	return repeatCalls(2_000, func(during context.Context, i int) error {
		ctx, cancel := context.WithCancel(during)
		defer cancel()
		from := clientv3.WithRev(revisions[mix(uint64(i))%uint64(len(revisions))])
		for response := range heavyClient(i).Watch(ctx, heavyPrefix, underPrefix, from) {
			for _, event := range response.Events {
				if event.Kv.ModRevision == last {
					return nil
				}
				heavyDone.Add(1)
			}
		}
		return errors.New("the watch has ended")
	})
}

// expireAtOnce grants leases with one key each, which all expire in the first second of the load.
func expireAtOnce() heavyLoad {
	count := scaled(20_000)
	grant := func(count int, key func(int) string, end time.Time) {
		inParallel(200, count, func(i int) {
			lease := must(heavyClient(i).Grant(background, int64(math.Ceil(time.Until(end).Seconds())))).ID
			must(heavyClient(i).Put(background, key(i), "", clientv3.WithLease(lease)))
		})
	}
	// A tenth as many show how long the grants take.
	began := time.Now()
	grant(count/10, func(int) string { return heavyOtherKey }, began.Add(time.Hour))
	end := time.Now().Add(12*time.Since(began) + 4*time.Second)
	grant(count, heavyKey, end)
	if time.Now().After(end) {
		fail("the first leases expired before the last were granted")
	}
	time.Sleep(time.Until(end))
	return func(context.Context) { awaitNoKeys(count) }
}

func deleteHeavy(count int) heavyLoad {
	return func(context.Context) {
		// A member may time out while it applies the delete.
		if _, err := heavyClient(0).Delete(background, heavyPrefix, underPrefix); err != nil {
			heavyFailed.Add(1)
		}
		awaitNoKeys(count)
	}
}

// deleteWatched has a watcher at each member, as kube-apiservers would.
func deleteWatched() heavyLoad {
	count := fillHeavy(150_000, 500)
	var watching sync.WaitGroup
	for i := range split(*endpoints) {
		responses := heavyClient(i).Watch(background, heavyPrefix, underPrefix, clientv3.WithPrevKV(), clientv3.WithFilterPut())
		watching.Go(func() {
			response := <-responses
			check(response.Err())
			expectKeys("events of the delete", len(response.Events), count)
		})
	}
	return func(during context.Context) {
		deleteHeavy(count)(during)
		watching.Wait()
	}
}

// awaitNoKeys returns when no member has any of the `count` keys.
func awaitNoKeys(count int) {
	for i := range split(*endpoints) {
		for ; ; time.Sleep(100 * time.Millisecond) {
			if left, err := heavyClient(i).Get(background, heavyPrefix, underPrefix, clientv3.WithCountOnly()); err == nil && left.Count == 0 {
				break
			}
		}
	}
	heavyDone.Add(int64(count))
}
