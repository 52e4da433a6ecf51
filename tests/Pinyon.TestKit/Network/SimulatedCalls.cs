using Grpc.Core;
using Pinyon.Peering;
using Pinyon.Peering.Bulk;
using FetchRequest = Pinyon.Peering.Wire.FetchRequest;

namespace Pinyon.TestKit.Network;

/// <summary>Carries the bulk calls from one member to another over a <see cref="SimulatedNetwork"/>.</summary>
internal sealed class SimulatedCalls(SimulatedNetwork network, Member from, Member to, PeeringOptions options)
    : CallInvoker
{
    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions call)
    {
        (SimulatedChannel<BulkPart> requests, SimulatedChannel<BulkPart> replies) =
            network.Call(from, to, options, (service, read, write) =>
            ServeAsync(read, write, call, context => service.HandleCallAsync(Chunks(read), Chunks(write), context)));
        return new AsyncDuplexStreamingCall<TRequest, TResponse>(
            new BulkMessages<TRequest>(requests, method.RequestMarshaller),
            new BulkMessages<TResponse>(replies, method.ResponseMarshaller),
            Task.FromResult(Metadata.Empty),
            static () => Status.DefaultSuccess,
            static () => Metadata.Empty,
            () => End(requests, replies));
    }

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions call, TRequest request)
    {
        (SimulatedChannel<BulkPart> requests, SimulatedChannel<BulkPart> replies) =
            network.Call(from, to, options, (service, read, write) =>
            ServeAsync(read, write, call, async context =>
            {
                var fetches = new BulkMessages<FetchRequest>(read, BulkMethods.Fetch.RequestMarshaller);
                if (await fetches.MoveNext(context.CancellationToken))
                {
                    await service.FetchAsync(fetches.Current, Chunks(write), context);
                }
            }));
        _ = new BulkMessages<TRequest>(requests, method.RequestMarshaller).WriteAsync(request);
        return new AsyncServerStreamingCall<TResponse>(
            new BulkMessages<TResponse>(replies, method.ResponseMarshaller),
            Task.FromResult(Metadata.Empty),
            static () => Status.DefaultSuccess,
            static () => Metadata.Empty,
            () => End(requests, replies));
    }

    public override TResponse BlockingUnaryCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions call, TRequest request) =>
        throw new NotSupportedException();

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions call, TRequest request) =>
        throw new NotSupportedException();

    public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions call) =>
        throw new NotSupportedException();

    private static BulkMessages<Chunk> Chunks(SimulatedChannel<BulkPart> channel) => new(channel, Chunk.Marshaller);

    /// <summary>
    /// Ends a call at the client. The service sees the end after the messages that were already sent.
    /// </summary>
    private static void End(SimulatedChannel<BulkPart> requests, SimulatedChannel<BulkPart> replies)
    {
        requests.End();
        replies.Break();
    }

    private static async Task ServeAsync(
        SimulatedChannel<BulkPart> read, SimulatedChannel<BulkPart> write, CallOptions call, Func<ServerCallContext,
        Task> answer)
    {
        var leaving = new CancellationTokenSource();
        read.Ended = leaving.Cancel;
        BulkPart last = BulkPart.Last;
        try
        {
            await answer(new SimulatedCallContext(call, leaving.Token));
        }
        catch (RpcException fault)
        {
            last = last with { Fault = fault };
        }
        catch (Exception fault)
        {
            last = last with { Fault = new RpcException(new Status(StatusCode.Unknown, fault.Message)) };
        }

        write.Send(last);
        write.End();
    }
}
