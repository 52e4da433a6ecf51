package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"

	"google.golang.org/grpc"
)

const (
	group       = "default"
	bufferBytes = 256 << 10
	windowBytes = 16 << 20 // With a fixed window, grpc-go sends no pings to estimate the bandwidth.

	// The tags of the fields of DownloadRequest and DownloadResponse, which are all length-delimited.
	groupTag, keyTag, dataTag = 1<<3 | 2, 2<<3 | 2, 2<<3 | 2
)

// A client downloads a file into the destination.
type client func(name string, destination io.Writer) error

func newHTTPClient(address string) client {
	connection := http.Client{Transport: &http.Transport{DisableCompression: true}}
	buffer := make([]byte, bufferBytes)
	return func(name string, destination io.Writer) error {
		response, err := connection.Get("http://" + address + "/v1/groups/" + group + "/keys/" + name)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			text, _ := io.ReadAll(io.LimitReader(response.Body, 300))
			return fmt.Errorf("received %s: %q", response.Status, text)
		}
		_, err = io.CopyBuffer(destination, response.Body, buffer)
		return err
	}
}

func newCommandClient(command []string, address string) client {
	return func(name string, destination io.Writer) error {
		get := exec.Command(command[0], command[1:]...)
		get.Args = append(get.Args, "get", name, "--node", address)
		get.Stdout, get.Stderr = destination, os.Stderr
		return get.Run()
	}
}

func newGrpcClient(address string) client {
	connection, err := grpc.Dial(address, grpc.WithInsecure(), grpc.WithNoProxy(),
		grpc.WithInitialWindowSize(windowBytes), grpc.WithInitialConnWindowSize(windowBytes),
		grpc.WithDefaultCallOptions(grpc.ForceCodec(downloadCodec{})))
	check(err)
	return func(name string, destination io.Writer) error {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		stream, err := connection.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, "/pinyon.v1.Cache/Download")
		if err == nil {
			err = stream.SendMsg(name)
		}
		for err == nil {
			var data []byte
			if err = stream.RecvMsg(&data); err == io.EOF {
				return nil
			} else if err == nil {
				_, err = destination.Write(data)
			}
		}
		return err
	}
}

// downloadCodec encodes a key as a DownloadRequest, and decodes the data of a DownloadResponse.
type downloadCodec struct{}

func (downloadCodec) Name() string { return "proto" }

func (downloadCodec) Marshal(key any) ([]byte, error) {
	return appendField(appendField(nil, groupTag, group), keyTag, key.(string)), nil
}

func (downloadCodec) Unmarshal(response []byte, data any) error {
	for len(response) > 0 {
		length, lengthBytes := binary.Uvarint(response[1:])
		if lengthBytes <= 0 || length > uint64(len(response)-1-lengthBytes) {
			return errors.New("malformed DownloadResponse")
		}
		tag, rest := response[0], response[1+lengthBytes:]
		if tag == dataTag {
			*data.(*[]byte) = rest[:length]
		}
		response = rest[length:]
	}
	return nil
}

func appendField(message []byte, tag byte, content string) []byte {
	return append(binary.AppendUvarint(append(message, tag), uint64(len(content))), content...)
}
