// Command groupcache is the benchmark worker for golang/groupcache. It speaks the line protocol that
// Pinyon.Benchmarks/Worker.cs describes, and uses the same keys and value size.
//
// Usage: groupcache SELF OWNER, both as HOST:PORT. OWNER owns every key, so gets are local hits in the owner's
// process and peer gets in any other process. A workload whose name ends in "-100" uses only 100 keys.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"runtime"
	"sort"
	"strings"
	"syscall"
	"time"

	"github.com/golang/groupcache"
)

const (
	keyCount   = 10000
	valueBytes = 100
)

func main() {
	group := start(os.Args[1], os.Args[2])
	keys := make([]string, keyCount)
	for i := range keys {
		keys[i] = fmt.Sprintf("user:%015d", i)
	}

	fmt.Println("ready")
	for {
		var workload string
		var callers, batchSize int
		var seconds float64
		if _, err := fmt.Scanln(&workload, &callers, &batchSize, &seconds); err != nil {
			return
		}
		duration := time.Duration(seconds * float64(time.Second))
		used := keys
		if strings.HasSuffix(workload, "-100") {
			used = keys[:100]
		}
		check(json.NewEncoder(os.Stdout).Encode(measure(group, used, callers, batchSize, duration)))
	}
}

func start(self, owner string) *groupcache.Group {
	// The default transport retains only two idle connections per host, which would penalize concurrent callers.
	transport := &http.Transport{MaxIdleConnsPerHost: 256}
	pool := groupcache.NewHTTPPoolOpts("http://"+self, nil)
	pool.Transport = func(context.Context) http.RoundTripper { return transport }
	pool.Set("http://" + owner)

	// A size of zero disables the hot cache, so that every get of a non-owner is a peer get.
	var cacheBytes int64
	if self == owner {
		cacheBytes = 512 << 20
	}
	group := groupcache.NewGroup("bench", cacheBytes, groupcache.GetterFunc(
		func(_ context.Context, _ string, sink groupcache.Sink) error {
			if self != owner {
				return errors.New("the peer get failed")
			}
			return sink.SetBytes(make([]byte, valueBytes))
		}))

	listener, err := net.Listen("tcp", self)
	check(err)
	go func() { check(http.Serve(listener, pool)) }()
	return group
}

func measure(group *groupcache.Group, keys []string, callers, batchSize int, duration time.Duration) map[string]any {
	allocatedBefore := allocatedBytes()
	cpuBefore := cpuTime()
	start := time.Now()

	results := make(chan []time.Duration)
	for caller := 0; caller < callers; caller++ {
		seed := uint32(start.UnixNano()) + uint32(caller)*2654435761
		go func() { results <- runCaller(group, keys, batchSize, start.Add(duration), seed) }()
	}
	var batches []time.Duration
	for caller := 0; caller < callers; caller++ {
		batches = append(batches, <-results...)
	}

	result := map[string]any{
		"operations":     len(batches) * batchSize,
		"seconds":        time.Since(start).Seconds(),
		"cpuSeconds":     (cpuTime() - cpuBefore).Seconds(),
		"allocatedBytes": allocatedBytes() - allocatedBefore,
	}
	sort.Slice(batches, func(i, j int) bool { return batches[i] < batches[j] })
	result["p99Seconds"] = batches[len(batches)*99/100].Seconds()
	return result
}

// runCaller gets random keys until end, and returns the duration of each batch.
func runCaller(group *groupcache.Group, keys []string, batchSize int, end time.Time, random uint32) []time.Duration {
	var batches []time.Duration
	var value groupcache.ByteView
	sink := groupcache.ByteViewSink(&value) // The cheapest sink: it does not copy the value.
	for now := time.Now(); now.Before(end); {
		for i := 0; i < batchSize; i++ {
			random = random*1664525 + 1013904223
			check(group.Get(context.Background(), keys[uint64(random)*uint64(len(keys))>>32], sink))
		}
		batchStart := now
		now = time.Now()
		batches = append(batches, now.Sub(batchStart))
	}
	return batches
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func allocatedBytes() uint64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.TotalAlloc
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
