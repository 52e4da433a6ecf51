package main

import (
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"
)

// readers download at the same time, and exit with an error at the first wrong, missing or additional byte.
type readers struct {
	Addresses []string // One for each reader.
	Files     []string // Each reader downloads all of these in order, and repeats that until Seconds have passed.
	Seconds   float64
	Abandon   bool     // Whether a reader leaves after the first bytes of a file.
	Grpc      bool     // Whether the addresses are for gRPC instead of HTTP.
	Command   []string // The pinyon command, if it is to be used for the downloads.
}

type result struct {
	Bytes            int64   `json:"bytes"`
	Seconds          float64 `json:"seconds"`
	FirstByteSeconds float64 `json:"firstByteSeconds"` // Until the first byte of a body, for the slowest reader.
}

var errAbandoned = errors.New("the reader has left")

func (r *readers) measure() (total result) {
	runtime.GOMAXPROCS(1) // Leaves the other cores to the servers.
	start := time.Now()
	results := make([]result, len(r.Addresses))
	var running sync.WaitGroup
	for i, address := range r.Addresses {
		running.Add(1)
		go func(i int, address string) {
			defer running.Done()
			results[i] = r.run(r.connect(address), start)
		}(i, address)
	}
	running.Wait()

	total.Seconds = time.Since(start).Seconds()
	for _, own := range results {
		total.Bytes += own.Bytes
		if own.FirstByteSeconds > total.FirstByteSeconds {
			total.FirstByteSeconds = own.FirstByteSeconds
		}
	}
	return total
}

func (r *readers) connect(address string) client {
	switch {
	case r.Grpc:
		return newGrpcClient(address)
	case len(r.Command) > 0:
		return newCommandClient(r.Command, address)
	default:
		return newHTTPClient(address)
	}
}

func (r *readers) run(download client, start time.Time) (own result) {
	for {
		for _, name := range r.Files {
			f, err := parseFile(name)
			check(err)
			v := &verifier{file: f, abandons: r.Abandon}
			if err := v.finish(download(name, v)); err != nil {
				check(fmt.Errorf("%s, after %d bytes: %w", name, v.position, err))
			}
			if own.Bytes == 0 {
				own.FirstByteSeconds = v.firstByteAt.Sub(start).Seconds()
			}
			own.Bytes += v.position
		}
		if time.Since(start).Seconds() >= r.Seconds {
			return own
		}
	}
}

// A verifier receives the bytes of one download.
type verifier struct {
	file        file
	abandons    bool
	position    int64
	firstByteAt time.Time
}

func (v *verifier) Write(received []byte) (int, error) {
	if v.position == 0 {
		v.firstByteAt = time.Now()
	}
	if err := v.file.verify(received, v.position); err != nil {
		return 0, err
	}
	v.position += int64(len(received))
	if v.abandons && v.position > 0 {
		return len(received), errAbandoned
	}
	return len(received), nil
}

// finish returns the error of a download, given the error of its client.
func (v *verifier) finish(err error) error {
	if errors.Is(err, errAbandoned) {
		return nil
	}
	if err == nil && v.position != v.file.length {
		return fmt.Errorf("expected %d bytes", v.file.length)
	}
	return err
}
