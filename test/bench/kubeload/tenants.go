package main

// The two tenants of `npm run bench -- heavy`. Each is a process of its own, so that the heavy one cannot hold up the other inside
// the client. It prints a line when it is prepared, begins when it reads a line, and prints its outcome as JSON.

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

const (
	tenantPassword        = "password"
	bystanderPrefix       = "/bystander/"
	bystanderLeaseSeconds = 5
	bystanderRate         = 50
	newcomerEvery         = 2 * time.Second
	newcomerTimeout       = 10 * time.Second
)

var (
	tenant = flag.String("tenant", "", "runs a tenant instead of phases: bystander, or the name of a heavy load")
	orders = bufio.NewReader(os.Stdin)
)

func runTenant() {
	if *tenant == "bystander" {
		addTenants()
		check(json.NewEncoder(os.Stdout).Encode(runBystander()))
	} else {
		check(json.NewEncoder(os.Stdout).Encode(runHeavyTenant()))
	}
}

func awaitStart() {
	fmt.Println("prepared")
	must(orders.ReadString('\n'))
}

// addTenants gives each user the prefix with its name, and turns authentication on.
func addTenants(more ...string) {
	c := connect(clientv3.Config{Endpoints: split(*endpoints)})
	defer c.Close()
	for _, name := range append([]string{"root", "bystander", "heavy"}, more...) {
		must(c.UserAdd(background, name, tenantPassword))
		must(c.RoleAdd(background, name))
		must(c.UserGrantRole(background, name, name))
		must(c.RoleGrantPermission(background, name, "/"+name+"/", "/"+name+"0", clientv3.PermissionType(clientv3.PermReadWrite)))
	}
	must(c.AuthEnable(background))
}

var tenantConfig = sync.OnceValue(func() clientv3.Config {
	files := transport.TLSInfo{TrustedCAFile: *caFile, CertFile: *certFile, KeyFile: *keyFile}
	return clientv3.Config{Logger: zap.NewNop(), TLS: must(files.ClientConfig())}
})

// connectBystander logs in from an address of its own, as a tenant on another machine would.
func connectBystander(ctx context.Context, endpoints ...string) (*clientv3.Client, error) {
	return clientv3.New(bystanderConfig(ctx, net.IPv4(127, 0, 0, 2), endpoints))
}

func bystanderConfig(ctx context.Context, from net.IP, endpoints []string) clientv3.Config {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: from}}
	config := tenantConfig()
	config.Context, config.Endpoints, config.Username, config.Password = ctx, endpoints, "bystander", tenantPassword
	config.DialOptions = []grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		return dialer.DialContext(ctx, "tcp", address)
	})}
	return config
}

type bystanderOutcome struct {
	// Requests that failed, or took longer than goodWithin.
	BadPercent float64 `json:"badPercent"`
	P99Ms      float64 `json:"p99Ms"`
	// From sending a put until its event. Only events that have arrived count.
	WatchP99Ms float64 `json:"watchP99Ms"`
	// Leases that have expired, or that the client has given up.
	LeasesLost int64 `json:"leasesLost"`
	// The growth of the Raft term.
	Elections uint64 `json:"elections"`
	// The longest that a new instance took to connect, log in, and list. A failure counts as newcomerTimeout.
	NewcomerSeconds float64 `json:"newcomerSeconds"`
}

type delays struct {
	sync.Mutex
	all []time.Duration
}

func (d *delays) add(delay time.Duration) {
	d.Lock()
	defer d.Unlock()
	d.all = append(d.all, delay)
}

// p99Ms is the timeout of a request if nothing has arrived.
func (d *delays) p99Ms() float64 {
	d.Lock()
	defer d.Unlock()
	if len(d.all) == 0 {
		return requestTimeout.Seconds() * 1000
	}
	slices.Sort(d.all)
	return d.all[len(d.all)*99/100].Seconds() * 1000
}

// runBystander has a watch and a lease at each member, and sends requests to all of them until it reads a second line.
func runBystander() (seen bystanderOutcome) {
	members := split(*endpoints)
	var requests, events delays
	var bad, lost atomic.Int64
	for _, member := range members {
		watchAndRenew(must(connectBystander(background, member)), &events, &lost)
	}
	c := must(connectBystander(background, members...))
	term := must(c.Get(background, bystanderPrefix)).Header.RaftTerm
	awaitStart()
	during, stop := context.WithCancel(background)
	var running sync.WaitGroup
	running.Go(func() {
		arrive(during, bystanderRate, 1, func(i int) {
			sent := time.Now()
			if err := putOrGet(c, i); err != nil || time.Since(sent) > goodWithin {
				bad.Add(1)
			}
			requests.add(time.Since(sent))
		})
	})
	running.Go(func() {
		for i := 0; during.Err() == nil; i++ {
			time.Sleep(newcomerEvery / 4)
			seen.NewcomerSeconds = max(seen.NewcomerSeconds, timeNewcomer(members[i%len(members)]).Seconds())
			time.Sleep(newcomerEvery * 3 / 4)
		}
	})
	must(orders.ReadString('\n'))
	stop()
	// The client learns of an expiry with its next renewal.
	time.Sleep(recovery)
	running.Wait()
	ctx, cancel := withDeadline()
	defer cancel()
	seen.Elections = must(c.Get(ctx, bystanderPrefix)).Header.RaftTerm - term
	seen.BadPercent = 100 * float64(bad.Load()) / float64(max(1, len(requests.all)))
	seen.P99Ms, seen.WatchP99Ms, seen.LeasesLost = requests.p99Ms(), events.p99Ms(), lost.Load()
	return seen
}

func putOrGet(c *clientv3.Client, i int) (err error) {
	ctx, cancel := context.WithTimeout(background, requestTimeout)
	defer cancel()
	key := fmt.Sprint(bystanderPrefix, "keys/", i/2%100)
	if i%2 == 0 {
		_, err = c.Put(ctx, key, time.Now().Format(time.RFC3339Nano))
	} else {
		_, err = c.Get(ctx, key)
	}
	return err
}

func watchAndRenew(c *clientv3.Client, events *delays, lost *atomic.Int64) {
	lease := must(c.Grant(background, bystanderLeaseSeconds)).ID
	must(c.Put(background, fmt.Sprint(bystanderPrefix, "locks/", lease), "", clientv3.WithLease(lease)))
	renewals := must(c.KeepAlive(background, lease))
	responses := c.Watch(background, bystanderPrefix+"keys/", clientv3.WithPrefix())
	go func() {
		for range renewals {
		}
		lost.Add(1)
	}()
	go func() {
		for response := range responses {
			check(response.Err())
			for _, event := range response.Events {
				events.add(time.Since(must(time.Parse(time.RFC3339Nano, string(event.Kv.Value)))))
			}
		}
	}()
}

func timeNewcomer(member string) time.Duration {
	began := time.Now()
	ctx, cancel := context.WithTimeout(background, newcomerTimeout)
	defer cancel()
	c, err := connectBystander(ctx, member)
	if err == nil {
		defer c.Close()
		_, err = c.Get(ctx, bystanderPrefix, clientv3.WithPrefix())
	}
	if err != nil {
		return newcomerTimeout
	}
	return time.Since(began)
}
