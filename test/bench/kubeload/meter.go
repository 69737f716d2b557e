package main

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// A result is the line that a phase prints. The servers' figures are sums over -pids.
type result struct {
	Phase string `json:"phase"`
	// Keys written or read, or events received.
	Count     int     `json:"count"`
	Seconds   float64 `json:"seconds"`
	PerSecond int     `json:"perSecond"`
	// Of one request: a transaction, a get, a page, a whole stream.
	P99Ms             float64 `json:"p99Ms"`
	P50Ms             float64 `json:"p50Ms"`
	ValueBytes        int     `json:"valueBytes"`
	ClientCPUSeconds  float64 `json:"clientCpuSeconds"`
	ServerCPUSeconds  float64 `json:"serverCpuSeconds"`
	CompactionSeconds float64 `json:"compactionSeconds,omitempty"`
	// In a day, P99Ms is that of the writes. These are of the gets, and of the time from sending a write until a watcher has it.
	GetP99Ms   float64 `json:"getP99Ms,omitempty"`
	WatchP99Ms float64 `json:"watchP99Ms,omitempty"`
	// Since the servers started, so that writes between phases count too.
	DiskBytes int `json:"diskBytes"`
	// At the end of the phase.
	AnonymousBytes int `json:"anonymousBytes"`
}

// A meter measures one phase.
type meter struct {
	began     time.Time
	lock      sync.Mutex
	latencies []time.Duration
	result    result
}

// Counts answered requests and received events, to tell a slow server from a stuck one.
var progress atomic.Int64

func startMeter() *meter {
	return &meter{result: result{ClientCPUSeconds: -clientCPUSeconds(), ServerCPUSeconds: -serverCPUSeconds()}, began: time.Now()}
}

// note records a request that has just been answered.
func (m *meter) note(sent time.Time, count, valueBytes int) {
	latency := time.Since(sent)
	progress.Add(1)
	m.lock.Lock()
	defer m.lock.Unlock()
	m.latencies = append(m.latencies, latency)
	m.result.Count += count
	m.result.ValueBytes += valueBytes
}

func (m *meter) stop() result {
	r := m.result
	r.Seconds = time.Since(m.began).Seconds()
	r.ClientCPUSeconds += clientCPUSeconds()
	r.ServerCPUSeconds += serverCPUSeconds()
	r.PerSecond = int(float64(r.Count) / r.Seconds)
	r.P99Ms, r.P50Ms = m.percentileMs(99), m.percentileMs(50)
	r.DiskBytes = serverSum("io", "\nwrite_bytes:", 0)
	r.AnonymousBytes = serverSum("status", "\nRssAnon:", 0) << 10
	return r
}

func (m *meter) percentileMs(percent int) float64 {
	if len(m.latencies) == 0 {
		return 0
	}
	slices.Sort(m.latencies)
	return m.latencies[len(m.latencies)*percent/100].Seconds() * 1000
}

func clientCPUSeconds() float64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
}

func serverCPUSeconds() float64 {
	const utime, stime, ticksPerSecond = 11, 12, 100
	return float64(serverSum("stat", ")", utime)+serverSum("stat", ")", stime)) / ticksPerSecond
}

// serverSum adds up a number in a file of /proc/PID: the word at `position` after `label`.
func serverSum(file, label string, position int) int {
	sum := 0
	for _, pid := range split(*pids) {
		content := string(must(os.ReadFile(fmt.Sprintf("/proc/%s/%s", pid, file))))
		words := strings.Fields(content[strings.LastIndex(content, label)+len(label):])
		sum += must(strconv.Atoi(words[position]))
	}
	return sum
}
