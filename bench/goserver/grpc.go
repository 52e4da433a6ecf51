package main

import (
	"context"

	"google.golang.org/grpc"
)

// These types have the fields of proto/pinyon/v1/cache.proto that the benchmarks use. Debian's protobuf library encodes
// them by their tags, as it does generated types, so the build needs no protoc.
type (
	keyRequest struct {
		Group string `protobuf:"bytes,1,opt,name=group,proto3"`
		Key   []byte `protobuf:"bytes,2,opt,name=key,proto3"`
		Value []byte `protobuf:"bytes,3,opt,name=value,proto3"`
	}
	batchGetRequest struct {
		Group string   `protobuf:"bytes,1,opt,name=group,proto3"`
		Keys  [][]byte `protobuf:"bytes,2,rep,name=keys,proto3"`
	}
	entry struct {
		Value  []byte `protobuf:"bytes,1,opt,name=value,proto3"`
		Length int64  `protobuf:"varint,2,opt,name=length,proto3"`
	}
	getResponse struct {
		Entry *entry `protobuf:"bytes,1,opt,name=entry,proto3"`
	}
	batchGetResponse struct {
		Results []*getResponse `protobuf:"bytes,1,rep,name=results,proto3"`
	}
	setResponse struct {
		Stored bool `protobuf:"varint,1,opt,name=stored,proto3"`
	}
)

func (m *keyRequest) Reset()       { *m = keyRequest{} }
func (*keyRequest) String() string { return "keyRequest" }
func (*keyRequest) ProtoMessage()  {}

func (m *batchGetRequest) Reset()       { *m = batchGetRequest{} }
func (*batchGetRequest) String() string { return "batchGetRequest" }
func (*batchGetRequest) ProtoMessage()  {}

func (m *getResponse) Reset()       { *m = getResponse{} }
func (*getResponse) String() string { return "getResponse" }
func (*getResponse) ProtoMessage()  {}

func (m *batchGetResponse) Reset()       { *m = batchGetResponse{} }
func (*batchGetResponse) String() string { return "batchGetResponse" }
func (*batchGetResponse) ProtoMessage()  {}

func (m *setResponse) Reset()       { *m = setResponse{} }
func (*setResponse) String() string { return "setResponse" }
func (*setResponse) ProtoMessage()  {}

func newGrpcServer(c *cache) *grpc.Server {
	server := grpc.NewServer()
	server.RegisterService(&grpc.ServiceDesc{
		ServiceName: "pinyon.v1.Cache",
		HandlerType: (*any)(nil),
		Methods:     []grpc.MethodDesc{unary("Get", c.grpcGet), unary("Set", c.grpcSet), unary("BatchGet", c.grpcBatchGet)},
	}, c)
	return server
}

func unary[Request, Response any](name string, call func(context.Context, *Request) (Response, error)) grpc.MethodDesc {
	handler := func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		request := new(Request)
		if err := decode(request); err != nil {
			return nil, err
		}
		return call(ctx, request)
	}
	return grpc.MethodDesc{MethodName: name, Handler: handler}
}

func (c *cache) grpcGet(ctx context.Context, request *keyRequest) (*getResponse, error) {
	value, err := c.get(ctx, string(request.Key))
	return &getResponse{Entry: &entry{Value: value.ByteSlice(), Length: int64(value.Len())}}, err
}

func (c *cache) grpcSet(_ context.Context, request *keyRequest) (*setResponse, error) {
	return &setResponse{Stored: true}, c.set(string(request.Key), request.Value)
}

func (c *cache) grpcBatchGet(ctx context.Context, request *batchGetRequest) (*batchGetResponse, error) {
	response := &batchGetResponse{Results: make([]*getResponse, len(request.Keys))}
	for i, key := range request.Keys {
		result, err := c.grpcGet(ctx, &keyRequest{Key: key})
		if err != nil {
			return nil, err
		}
		response.Results[i] = result
	}
	return response, nil
}
