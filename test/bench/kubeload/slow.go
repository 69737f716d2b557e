package main

// The loads of a heavy tenant whose callers are far away. Each caller has a slow connection of its own to the first member.

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

const linkStepsPerSecond = 20

var (
	gateway         = flag.String("gateway", "", "with -tenant: the URL of the first member's JSON API")
	gatewayCertFile = flag.String("gateway-cert", "", "with -gateway: a certificate without a common name, which the JSON API would reject")
	gatewayKeyFile  = flag.String("gateway-key", "", "with -gateway: the key of that certificate")
)

// A slowConn carries at most bytesPerSecond in each direction.
type slowConn struct {
	net.Conn
	reading, writing pace
}

type pace struct {
	bytesPerSecond int
	due            time.Time
}

// step returns the part of data that may pass at once.
func (p *pace) step(data []byte) []byte {
	return data[:min(len(data), p.bytesPerSecond/linkStepsPerSecond)]
}

// pass sleeps for as long as the link needs for count bytes. It makes up for a late wake-up, but not for idle time.
func (p *pace) pass(count int) {
	if earliest := time.Now().Add(-time.Second / linkStepsPerSecond); p.due.Before(earliest) {
		p.due = earliest
	}
	p.due = p.due.Add(time.Duration(count) * time.Second / time.Duration(p.bytesPerSecond))
	time.Sleep(time.Until(p.due))
}

func (c *slowConn) Read(data []byte) (int, error) {
	count, err := c.Conn.Read(c.reading.step(data))
	c.reading.pass(count)
	return count, err
}

func (c *slowConn) Write(data []byte) (written int, err error) {
	for written < len(data) && err == nil {
		var count int
		count, err = c.Conn.Write(c.writing.step(data[written:]))
		c.writing.pass(count)
		written += count
	}
	return written, err
}

func dialSlowly(ctx context.Context, address string, bytesPerSecond int) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return &slowConn{conn, pace{bytesPerSecond: bytesPerSecond}, pace{bytesPerSecond: bytesPerSecond}}, nil
}

// readSlowly has more lists under way than the default budget for responses holds. Larger values would stay on disk until they are sent.
func readSlowly() heavyLoad {
	const callers, bytesPerSecond = 24, 1_000_000
	fillHeavy(18_000, 900)
	config := tenantConfig()
	config.Endpoints = split(*endpoints)[:1]
	config.DialOptions = []grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		return dialSlowly(ctx, address, bytesPerSecond)
	})}
	heavyClients = nil
	for range scaled(callers) {
		heavyClients = append(heavyClients, must(clientv3.New(config)))
	}
	return repeatToEnd(callers, callOf(clientv3.OpGet(heavyPrefix, underPrefix)))
}

// uploadSlowly has more requests under way than the default budget for proposals holds.
func uploadSlowly() heavyLoad {
	const callers, valueBytes, bytesPerSecond = 60, 1_000_000, 100_000
	token := must(heavyClient(0).Authenticate(background, "heavy", tenantPassword)).Token
	files := transport.TLSInfo{TrustedCAFile: *caFile, CertFile: *gatewayCertFile, KeyFile: *gatewayKeyFile}
	client := http.Client{Transport: &http.Transport{
		TLSClientConfig:     must(files.ClientConfig()),
		MaxIdleConnsPerHost: scaled(callers),
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return dialSlowly(ctx, address, bytesPerSecond)
		},
	}}
	body := must(json.Marshal(map[string][]byte{"key": []byte(heavyOtherKey), "value": []byte(heavyValue(0, valueBytes))}))
	return repeatToEnd(callers, func(ctx context.Context, _ int) error {
		request := must(http.NewRequestWithContext(ctx, http.MethodPost, *gateway+"/v3/kv/put", bytes.NewReader(body)))
		request.Header.Set("Authorization", token)
		response, err := client.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		answer, err := io.ReadAll(response.Body)
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %s", response.Status, answer)
		}
		return err
	})
}
