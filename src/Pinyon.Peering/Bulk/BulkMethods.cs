using Grpc.AspNetCore.Server.Model;
using Grpc.Core;
using Pinyon.Peering.Wire;

namespace Pinyon.Peering.Bulk;

/// <summary>
/// Defines the gRPC methods of bulk.proto for the client, and binds them to <see cref="BulkService"/> on the server.
/// </summary>
internal sealed class BulkMethods : IServiceMethodProvider<BulkService>
{
    public const string Service = "pinyon.peer.v2.Bulk";

    private static readonly Marshaller<FetchRequest> FetchRequestMarshaller = new(
        static (replyId, context) =>
        {
            context.SetPayloadLength(replyId.CalculateSize());
            Google.Protobuf.MessageExtensions.WriteTo(replyId, context.GetBufferWriter());
            context.Complete();
        },
        static context => FetchRequest.Parser.ParseFrom(context.PayloadAsReadOnlySequence()));

    public static Method<Chunk, Chunk> Send { get; } =
        new(MethodType.DuplexStreaming, Service, "Send", Chunk.Marshaller, Chunk.Marshaller);

    public static Method<FetchRequest, Chunk> Fetch { get; } =
        new(MethodType.ServerStreaming, Service, "Fetch", FetchRequestMarshaller, Chunk.Marshaller);

    public void OnServiceMethodDiscovery(ServiceMethodProviderContext<BulkService> context)
    {
        context.AddDuplexStreamingMethod(
            Send, [], static (service, request, reply, call) => service.HandleCallAsync(request, reply, call));
        context.AddServerStreamingMethod(
            Fetch, [], static (service, replyId, reply, call) => service.FetchAsync(replyId, reply, call));
    }
}
