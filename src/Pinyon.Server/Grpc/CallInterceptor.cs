using Google.Protobuf;
using Grpc.Core;
using Grpc.Core.Interceptors;
using Pinyon.Server.Grpc.Calls;

namespace Pinyon.Server.Grpc;

/// <summary>
/// Wraps the methods of the gRPC services. It tells the <see cref="GrpcCall"/> when a method starts and ends, and
/// converts the method's exceptions to statuses.
/// </summary>
internal sealed class CallInterceptor(GrpcErrorMapper errors) : Interceptor
{
    public override Task<TResponse> UnaryServerHandler<TRequest, TResponse>(
        TRequest request, ServerCallContext context, UnaryServerMethod<TRequest, TResponse> continuation)
    {
        // The parsed request has its own copy of all but a write's value, and takes over the body's reservation.
        if (GrpcCall.Of(context) is { Value: null } call) call.Body?.Recycle();
        return RespondAsync(context, () => continuation(request, context));
    }

    public override Task<TResponse> ClientStreamingServerHandler<TRequest, TResponse>(
        IAsyncStreamReader<TRequest> requestStream,
        ServerCallContext context,
        ClientStreamingServerMethod<TRequest, TResponse> continuation) =>
        RespondAsync(context, () => continuation(requestStream, context));

    public override async Task ServerStreamingServerHandler<TRequest, TResponse>(
        TRequest request,
        IServerStreamWriter<TResponse> responseStream,
        ServerCallContext context,
        ServerStreamingServerMethod<TRequest, TResponse> continuation)
    {
        try
        {
            GrpcCall.Of(context).BeginExecuting();
            await continuation(request, responseStream, context);
        }
        catch (Exception exception)
        {
            if (exception is IOException && !context.GetHttpContext().RequestAborted.IsCancellationRequested)
            {
                GrpcCall.Of(context).ReportAbortedResponse(exception.Message);
            }

            throw ToRpcException(exception, context);
        }
    }

    private async Task<TResponse> RespondAsync<TResponse>(ServerCallContext context, Func<Task<TResponse>> execute)
    {
        var call = GrpcCall.Of(context);
        try
        {
            call.BeginExecuting();
            TResponse response = await execute();
            call.BeginSending(((IMessage)response!).CalculateSize());
            return response;
        }
        catch (Exception exception)
        {
            throw ToRpcException(exception, context);
        }
    }

    // The context's token is cancelled on another thread after a reset, so check the request's own token too.
    private RpcException ToRpcException(Exception exception, ServerCallContext context) => errors.ToRpcException(
        exception,
        context.CancellationToken.IsCancellationRequested
            || context.GetHttpContext().RequestAborted.IsCancellationRequested);
}
