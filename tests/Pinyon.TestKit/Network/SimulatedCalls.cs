using Grpc.Core;
using Pinyon.Peering;
using Pinyon.Peering.Bulk;
using Ticket = Pinyon.Peering.Wire.Ticket;

namespace Pinyon.TestKit.Network;

/// <summary>Carries the bulk calls from one member to another over a <see cref="SimulatedNetwork"/>.</summary>
internal sealed class SimulatedCalls(SimulatedNetwork network, Member from, Member to, PeeringOptions options)
    : CallInvoker
{
    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions call)
    {
        (Way<BulkPart> there, Way<BulkPart> back) = network.Call(from, to, options, (service, read, write) =>
            ServeAsync(read, write, call, context => service.HandleCallAsync(Chunks(read), Chunks(write), context)));
        return new AsyncDuplexStreamingCall<TRequest, TResponse>(
            new BulkMessages<TRequest>(there, method.RequestMarshaller),
            new BulkMessages<TResponse>(back, method.ResponseMarshaller),
            Task.FromResult(Metadata.Empty),
            static () => Status.DefaultSuccess,
            static () => Metadata.Empty,
            () => End(there, back));
    }

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions call, TRequest request)
    {
        (Way<BulkPart> there, Way<BulkPart> back) = network.Call(from, to, options, (service, read, write) =>
            ServeAsync(read, write, call, async context =>
            {
                var tickets = new BulkMessages<Ticket>(read, BulkMethods.Fetch.RequestMarshaller);
                if (await tickets.MoveNext(context.CancellationToken))
                {
                    await service.FetchAsync(tickets.Current, Chunks(write), context);
                }
            }));
        _ = new BulkMessages<TRequest>(there, method.RequestMarshaller).WriteAsync(request);
        return new AsyncServerStreamingCall<TResponse>(
            new BulkMessages<TResponse>(back, method.ResponseMarshaller),
            Task.FromResult(Metadata.Empty),
            static () => Status.DefaultSuccess,
            static () => Metadata.Empty,
            () => End(there, back));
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

    private static BulkMessages<Chunk> Chunks(Way<BulkPart> way) => new(way, Chunk.Marshaller);

    /// <summary>
    /// Ends a call at the client. The service sees the end after the messages that were already sent.
    /// </summary>
    private static void End(Way<BulkPart> there, Way<BulkPart> back)
    {
        there.End();
        back.Break();
    }

    private static async Task ServeAsync(
        Way<BulkPart> read, Way<BulkPart> write, CallOptions call, Func<ServerCallContext, Task> answer)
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
