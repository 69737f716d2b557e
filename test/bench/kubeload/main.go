// Sends the load of a Kubernetes control plane through etcd's Go client, checks the answers, and prints a line of JSON for each
// phase. A phase can run on the data of an earlier run with the same -keys. docs/performance.md describes the load.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const allPhases = "create,update,get,list-namespace,list,keys-only,range-stream,catch-up,update-compacting,snapshot,delete," +
	"heartbeat-create,heartbeat"

var (
	endpoints = flag.String("endpoints", "127.0.0.1:2379", "client addresses, separated by commas")
	caFile    = flag.String("cacert", "", "CA of the servers; turns on TLS")
	certFile  = flag.String("cert", "", "client certificate")
	keyFile   = flag.String("key", "", "key of the client certificate")
	keys      = flag.Int("keys", 60_000, "number of pods; there are five node leases for three pods")
	valueKiB  = flag.String("value-kib", "2,10", "least and greatest size of a pod")
	sample    = flag.Int("sample", 0, "updates, gets, deletes and lists of a namespace touch only about so many keys; 0 is all")
	callers   = flag.Int("callers", 50, "concurrent writes or gets")
	names     = flag.String("phases", allPhases, "phases to run, in this order; there are also those of a day")
	pids      = flag.String("pids", "", "process IDs of the servers, to report their CPU time, disk writes and memory")
	readTime  = flag.Duration("read-time", time.Second, "a phase that reads is repeated for at least this long")
	interval  = flag.Duration("interval", time.Minute, "length of each phase of a day, of a heavy load, or with -age of a fault")
)

var (
	background = context.Background()
	client     *clientv3.Client
	random     = rand.New(rand.NewPCG(2, 2))
)

func main() {
	flag.Parse()
	if *tenant != "" {
		runTenant()
		return
	}
	if *sick {
		runSickTrial()
		return
	}
	// Never touched, so it takes no memory. Without it, so small a heap would be collected hundreds of times a second.
	ballast := make([]byte, 64<<20)
	defer runtime.KeepAlive(ballast)
	if *age {
		runAge()
		return
	}
	pods, leases := newPods(*keys), newLeases(*keys*5/3)
	phases := map[string]struct {
		run func(*resource) result
		on  *resource
	}{
		"create": {create, pods}, "update": {update, pods}, "get": {get, pods}, "list-namespace": {listNamespace, pods},
		"list": {list, pods}, "keys-only": {keysOnly, pods}, "range-stream": {rangeStream, pods}, "catch-up": {catchUp, pods},
		"update-compacting": {updateCompacting, pods}, "snapshot": {snapshot, pods}, "delete": {deleteHalf, pods},
		"heartbeat-create": {create, leases}, "heartbeat": {heartbeat, leases}, "fill": {fill, pods},
		"day-50": {day(50, nothing), pods}, "day-500": {day(500, nothing), pods}, "day-list": {day(200, listEachSecond), pods},
		"day-upkeep": {day(200, upkeep), pods}, "day-idle": {day(0, nothing), pods},
	}
	for _, name := range split(*names) {
		if phases[name].run == nil {
			fail("no phase %s; there are %v", name, slices.Sorted(maps.Keys(phases)))
		}
	}
	go failWhenStuck()
	client = connect(clientv3.Config{Endpoints: split(*endpoints), DialTimeout: 10 * time.Second})
	for _, name := range split(*names) {
		phase := phases[name]
		phase.on.learn()
		measured := phase.run(phase.on)
		// An idle phase has no answers, but it is not stuck.
		progress.Add(1)
		measured.Phase = name
		check(json.NewEncoder(os.Stdout).Encode(measured))
	}
}

func connect(config clientv3.Config) *clientv3.Client {
	config.Logger = zap.NewNop()
	if *caFile != "" {
		config.TLS = must(transport.TLSInfo{TrustedCAFile: *caFile, CertFile: *certFile, KeyFile: *keyFile}.ClientConfig())
	}
	return must(clientv3.New(config))
}

// learn reads what an earlier run has left.
func (r *resource) learn() {
	if r.isKnown {
		return
	}
	r.isKnown = true
	for _, kv := range must(client.Get(background, r.prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())).Kvs {
		o := &r.objects[r.indexOf(kv.Key)]
		o.version, o.revision = kv.Version, kv.ModRevision
	}
}

func currentRevision() int64 { return must(client.Get(background, "/")).Header.Revision }

// The client retries forever, and a missing event would be awaited forever.
func failWhenStuck() {
	const patience = 2 * time.Minute
	for before := int64(-1); before != progress.Load(); time.Sleep(patience) {
		before = progress.Load()
	}
	fail("no answer and no event for %v", patience)
}

// inParallel calls `work` for each number below `count`.
func inParallel(workers, count int, work func(int)) {
	var next atomic.Int64
	var group sync.WaitGroup
	for range workers {
		group.Go(func() {
			for i := int(next.Add(1)) - 1; i < count; i = int(next.Add(1)) - 1 {
				work(i)
			}
		})
	}
	group.Wait()
}

func upTo(count int) []int {
	numbers := make([]int, count)
	for i := range numbers {
		numbers[i] = i
	}
	return numbers
}

// shuffled shuffles in place.
func shuffled(numbers []int) []int {
	random.Shuffle(len(numbers), func(i, j int) { numbers[i], numbers[j] = numbers[j], numbers[i] })
	return numbers
}

// sampled takes the first -sample numbers.
func sampled(numbers []int) []int {
	if *sample == 0 {
		return numbers
	}
	return numbers[:min(*sample, len(numbers))]
}

func half(numbers []int) []int { return numbers[:(len(numbers)+1)/2] }

func split(list string) []string {
	return strings.FieldsFunc(list, func(c rune) bool { return c == ',' })
}

func fail(format string, arguments ...any) {
	fmt.Fprintf(os.Stderr, "kubeload: "+format+"\n", arguments...)
	os.Exit(1)
}

func check(err error) {
	if err != nil {
		fail("%v", err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
