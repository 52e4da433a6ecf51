package main

import (
	"context"

	"google.golang.org/grpc"
)

const (
	callersPerConnection = 8
	windowBytes          = 16 << 20 // With a fixed window, grpc-go sends no pings to estimate the bandwidth.
)

// rawCodec passes encoded messages through.
type rawCodec struct{}

func (rawCodec) Name() string { return "proto" }

func (rawCodec) Marshal(message any) ([]byte, error) { return message.([]byte), nil }

func (rawCodec) Unmarshal(data []byte, message any) error {
	*message.(*[]byte) = data
	return nil
}

// connectGrpc returns a sender for each caller. A status other than OK is the sender's error.
func connectGrpc(s *settings) []sender {
	var senders []sender
	for i := 0; len(senders) < s.Callers; i++ {
		connection, err := grpc.Dial(s.Addresses[i%len(s.Addresses)], grpc.WithInsecure(), grpc.WithNoProxy(),
			grpc.WithInitialWindowSize(windowBytes), grpc.WithInitialConnWindowSize(windowBytes),
			grpc.WithDefaultCallOptions(grpc.ForceCodec(rawCodec{})))
		check(err)
		send := func(request []byte) (int, []byte, error) {
			var body []byte
			err := connection.Invoke(context.Background(), s.GrpcMethod, request, &body)
			return len(body), body, err
		}
		for j := 0; j < callersPerConnection && len(senders) < s.Callers; j++ {
			senders = append(senders, send)
		}
	}
	return senders
}
