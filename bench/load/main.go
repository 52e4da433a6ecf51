// Command load sends HTTP/1.1 or gRPC requests, and exits with an error at the first response that is not the expected
// one. It keeps its connections between measurements, so that a measurement can be short and includes no handshake.
//
// Usage: load SETTINGS.json. Each line of the input is "ORDER SECONDS", and is answered with one line of JSON. The
// order "random" draws from the keys, "new" never repeats a key, and "listed" sends the keys once, however long it takes.
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log"
	"math/rand"
	"os"
	"runtime"
	"runtime/debug"
	"sort"
	"sync"
	"time"
)

// placeholder marks the digits of a key in the request.
var placeholder = bytes.Repeat([]byte("#"), 15)

type settings struct {
	Addresses   []string // The callers are divided among these.
	Callers     int
	Keys        []int
	RequestFile string // A whole HTTP request, or a gRPC message.
	GrpcMethod  string // Empty for HTTP.
	CAFile      string // Empty without TLS.
	Status      int
	Length      int    // If it is negative, every body must be as long as the first one.
	Marker      []byte // The body must contain this at least once for each key of the request.
}

// A sender sends one request, and returns the length of the response's body. It may omit a body that needs no marker.
type sender func(request []byte) (length int, body []byte, err error)

type caller struct {
	send       sender
	request    []byte
	keyOffsets []int
	latencies  []time.Duration
}

type generator struct {
	settings
	callers []*caller

	mutex     sync.Mutex // Guards Length and the two counters.
	position  int
	newKeys   int
	randomKey *rand.Rand
}

func main() {
	runtime.GOMAXPROCS(1) // Leaves the other cores to the servers.
	debug.SetGCPercent(800)
	g := newGenerator(os.Args[1])
	fmt.Println("ready")
	for {
		var order string
		var seconds float64
		if _, err := fmt.Scanln(&order, &seconds); err != nil {
			return
		}
		check(json.NewEncoder(os.Stdout).Encode(g.measure(order, time.Duration(seconds*float64(time.Second)))))
	}
}

func newGenerator(settingsFile string) *generator {
	g := &generator{randomKey: rand.New(rand.NewSource(1))}
	check(json.Unmarshal(readFile(settingsFile), &g.settings))
	request := readFile(g.RequestFile)
	var keyOffsets []int
	for offset := 0; bytes.Contains(request[offset:], placeholder); offset += len(placeholder) {
		offset += bytes.Index(request[offset:], placeholder)
		keyOffsets = append(keyOffsets, offset)
	}

	connect := connectHTTP
	if g.GrpcMethod != "" {
		connect = connectGrpc
	}
	for _, send := range connect(&g.settings) {
		g.callers = append(g.callers, &caller{send: send, request: append([]byte{}, request...), keyOffsets: keyOffsets})
	}
	return g
}

func (g *generator) measure(order string, duration time.Duration) map[string]any {
	g.position = 0
	start := time.Now()
	var running sync.WaitGroup
	for _, c := range g.callers {
		running.Add(1)
		go func(c *caller) {
			defer running.Done()
			g.run(c, order, start.Add(duration))
		}(c)
	}
	running.Wait()
	seconds := time.Since(start).Seconds()

	var latencies []time.Duration
	for _, c := range g.callers {
		latencies = append(latencies, c.latencies...)
	}
	sort.Slice(latencies, func(i, j int) bool { return latencies[i] < latencies[j] })
	p99 := latencies[len(latencies)*99/100].Seconds()
	return map[string]any{"requests": len(latencies), "seconds": seconds, "p99Seconds": p99}
}

func (g *generator) run(c *caller, order string, end time.Time) {
	c.latencies = c.latencies[:0]
	for g.writeKeys(c, order) {
		start := time.Now()
		length, body, err := c.send(c.request)
		now := time.Now()
		check(err)
		check(g.checkBody(length, body, len(c.keyOffsets)))
		c.latencies = append(c.latencies, now.Sub(start))
		if order != "listed" && now.After(end) {
			return
		}
	}
}

// writeKeys puts the next keys into the caller's request, and returns false if none are left. The keys of a batch are
// neighbors in the list, so a batch repeats no key.
func (g *generator) writeKeys(c *caller, order string) bool {
	g.mutex.Lock()
	defer g.mutex.Unlock()
	if order == "random" {
		g.position = g.randomKey.Intn(len(g.Keys))
	} else if order == "listed" && g.position >= len(g.Keys) {
		return false
	}
	for _, offset := range c.keyOffsets {
		key := g.Keys[g.position%len(g.Keys)]
		g.position++
		if order == "new" {
			key = len(g.Keys) + g.newKeys
			g.newKeys++
		}
		for i := len(placeholder) - 1; i >= 0; i-- {
			c.request[offset+i] = byte('0' + key%10)
			key /= 10
		}
	}
	return true
}

func (g *generator) checkBody(length int, body []byte, keys int) error {
	if len(g.Marker) > 0 && bytes.Count(body, g.Marker) < keys {
		return fmt.Errorf("expected %.40q for each of %d keys, but received %.300q", g.Marker, keys, body)
	}
	g.mutex.Lock()
	defer g.mutex.Unlock()
	if g.Length < 0 {
		g.Length = length
	}
	if length != g.Length {
		return fmt.Errorf("expected a body of %d bytes, but received %d", g.Length, length)
	}
	return nil
}

func readFile(name string) []byte {
	content, err := os.ReadFile(name)
	check(err)
	return content
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
