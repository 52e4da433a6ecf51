package main

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
)

// connectHTTP opens a connection for each caller.
func connectHTTP(s *settings) []sender {
	senders := make([]sender, s.Callers)
	for i := range senders {
		connection, err := dial(s.Addresses[i%len(s.Addresses)], s.CAFile)
		check(err)
		senders[i] = newHTTPSender(connection, s.Status, len(s.Marker) > 0)
	}
	return senders
}

func dial(address, caFile string) (net.Conn, error) {
	if caFile == "" {
		return net.Dial("tcp", address)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(readFile(caFile))
	return tls.Dial("tcp", address, &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS13})
}

// newHTTPSender writes prepared requests itself, because http.Client needs more CPU time than the servers do.
func newHTTPSender(connection net.Conn, status int, keepsBody bool) sender {
	reader := bufio.NewReaderSize(connection, 16<<10)
	chunk := make([]byte, 256<<10)
	var body bytes.Buffer
	var destination io.Writer = &body
	if !keepsBody {
		destination = struct{ io.Writer }{io.Discard} // Hides Discard's ReadFrom, which reads only 8 KB at a time.
	}

	return func(request []byte) (int, []byte, error) {
		if _, err := connection.Write(request); err != nil {
			return 0, nil, err
		}
		response, err := http.ReadResponse(reader, nil)
		if err != nil {
			return 0, nil, err
		}
		if response.StatusCode != status {
			text, _ := io.ReadAll(response.Body)
			return 0, nil, fmt.Errorf("expected the status %d, but received %s: %.300q", status, response.Status, text)
		}
		body.Reset()
		length, err := io.CopyBuffer(destination, response.Body, chunk)
		return int(length), body.Bytes(), err
	}
}
