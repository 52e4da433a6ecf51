package main

import (
	"fmt"
	"io"
	"net/http"
	"path"
	"sync"
	"time"
)

const (
	chunkBytes = 16 << 10
	quietTime  = 50 * time.Millisecond
)

// A store serves every file under any path, with ranges and a strong ETag. /sent?file=NAME reports the bytes that it
// has sent of that file, or of all files if the name is empty.
type store struct {
	Address        string
	DelayMs        int
	BytesPerSecond int // For each connection. Zero means no limit.

	traffic sync.Map // Maps a file's name, or "" for all files, to its *traffic.
}

type traffic struct {
	sync.Mutex
	bytes     int
	responses int // The number of responses in progress.
	changedAt time.Time
}

func (s *store) serve() error {
	http.HandleFunc("/", s.serveFile)
	http.HandleFunc("/sent", s.serveSent)
	return http.ListenAndServe(s.Address, nil)
}

func (s *store) serveFile(w http.ResponseWriter, r *http.Request) {
	f, err := parseFile(path.Base(r.URL.Path))
	if err != nil {
		http.NotFound(w, r)
		return
	}
	s.record(f.name, 0, +1)
	defer s.record(f.name, 0, -1)

	time.Sleep(time.Duration(s.DelayMs) * time.Millisecond)
	w.Header().Set("Cache-Control", "max-age=3600")
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("ETag", `"`+f.name+`"`)
	http.ServeContent(&pacedWriter{w, s, f.name, time.Now()}, r, "", time.Time{}, io.NewSectionReader(f, 0, f.length))
}

// serveSent waits until the responses have ended, so that bytes which a cache loads after its reader has left count.
func (s *store) serveSent(w http.ResponseWriter, r *http.Request) {
	t := s.trafficOf(r.FormValue("file"))
	for {
		t.Lock()
		bytes, isQuiet := t.bytes, t.responses == 0 && time.Since(t.changedAt) > quietTime
		t.Unlock()
		if isQuiet {
			fmt.Fprint(w, bytes)
			return
		}
		time.Sleep(quietTime / 5)
	}
}

func (s *store) trafficOf(name string) *traffic {
	t, _ := s.traffic.LoadOrStore(name, &traffic{})
	return t.(*traffic)
}

func (s *store) record(name string, bytes, responses int) {
	for _, t := range []*traffic{s.trafficOf(name), s.trafficOf("")} {
		t.Lock()
		t.bytes += bytes
		t.responses += responses
		t.changedAt = time.Now()
		t.Unlock()
	}
}

// A pacedWriter limits the rate of a response, and so that of its HTTP/1.1 connection. It counts the written bytes.
type pacedWriter struct {
	http.ResponseWriter
	store *store
	name  string
	due   time.Time // The earliest time for the next chunk.
}

func (w *pacedWriter) Write(content []byte) (written int, err error) {
	for written < len(content) && err == nil {
		chunk := content[written:]
		if len(chunk) > chunkBytes {
			chunk = chunk[:chunkBytes]
		}
		var count int
		count, err = w.ResponseWriter.Write(chunk)
		w.ResponseWriter.(http.Flusher).Flush()
		written += count
		w.store.record(w.name, count, 0)
		w.pause(count)
	}
	return written, err
}

// pause waits for the time that the bytes take. A response that has fallen behind catches up by at most one chunk.
func (w *pacedWriter) pause(bytes int) {
	if w.store.BytesPerSecond == 0 {
		return
	}
	w.due = w.due.Add(time.Duration(bytes) * time.Second / time.Duration(w.store.BytesPerSecond))
	if now := time.Now(); w.due.Before(now) {
		w.due = now
	}
	time.Sleep(time.Until(w.due))
}
