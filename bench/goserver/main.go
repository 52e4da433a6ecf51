// Command goserver is the rival of the HTTP and gRPC benchmarks: groupcache behind net/http and grpc-go, with plain
// handlers for the requests that the benchmarks send to Pinyon. With -origin-bytes, it is their origin instead.
package main

import (
	"bytes"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"
)

func main() {
	self := flag.String("http", "", "HOST:PORT for HTTP clients and peers")
	grpcAddress := flag.String("grpc", "", "HOST:PORT for gRPC clients")
	members := flag.String("members", "", "the URLs of all nodes, separated by commas")
	origin := flag.String("origin", "", "the URL to which a missing key is appended")
	certificate := flag.String("cert", "", "the TLS certificate")
	key := flag.String("key", "", "the certificate's key")
	originBytes := flag.Int("origin-bytes", 0, "act as an origin whose values have this size")
	originDelay := flag.Duration("origin-delay", 0, "the origin's time for each response")
	flag.Parse()

	if *originBytes > 0 {
		log.Fatal(http.ListenAndServe(*self, newOrigin(*originBytes, *originDelay)))
	}
	c := newCache("http://"+*self, strings.Split(*members, ","), *origin)
	if *grpcAddress != "" {
		listener, err := net.Listen("tcp", *grpcAddress)
		if err != nil {
			log.Fatal(err)
		}
		go func() { log.Fatal(newGrpcServer(c).Serve(listener)) }()
	}
	if *certificate != "" {
		log.Fatal(http.ListenAndServeTLS(*self, *certificate, *key, newHandler(c)))
	}
	log.Fatal(http.ListenAndServe(*self, newHandler(c)))
}

// newOrigin returns a handler that has a value for every path, and reports its number of requests at /requests.
func newOrigin(size int, delay time.Duration) http.HandlerFunc {
	value := bytes.Repeat([]byte("x"), size)
	var requests atomic.Int64
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/requests" {
			fmt.Fprint(w, requests.Load())
			return
		}
		requests.Add(1)
		time.Sleep(delay)
		w.Header().Set("Cache-Control", "max-age=3600")
		setValueHeaders(w, len(value))
		w.Write(value)
	}
}
