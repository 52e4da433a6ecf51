using System.Buffers.Binary;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Routing;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;

namespace Pinyon.Peering.Tests.Bulk;

/// <summary>Servers that break the protocol, one way each.</summary>
internal static class MisbehavingServers
{
    private const string Grpc = "application/grpc";

    /// <summary>A valid reply to a single-key request, with its length prefix.</summary>
    public static byte[] Reply { get; } = WithLengthPrefix(
        Bytes.Of(new PeerReply(1, 2, [new PeerResult(PeerStatus.NotFound)]), ReplyCodec.Write));

    public static IReadOnlyDictionary<string, Func<HttpContext, Task>> All { get; } =
        new Dictionary<string, Func<HttpContext, Task>>
        {
            ["Late"] = context => ReplyAsync(context, Reply, "15"),
            ["Unavailable"] = context => HttpAsync(context, 503, "text/plain"),
            ["Html"] = context => HttpAsync(context, 200, "text/html"),
            ["NoMessage"] = context => ReplyAsync(context, [], "0"),
            ["Half"] = context => ReplyAsync(context, Reply[..^1], "0"),
            ["Twice"] = context => ReplyAsync(context, [.. Reply, .. Reply], "0"),
            ["Short"] = context => ReplyAsync(context, Reply[..2], "0"),
            ["Huge"] = context => ReplyAsync(context, [255, 255, 255, 255, 1], "0"),
            ["Garbage"] = context => ReplyAsync(context, [1, 0, 0, 0, 255], "0"),
            ["Reset"] = ResetAsync,
            ["ResetWithin"] = async context =>
            {
                await ReplyAsync(context, Reply[..^1]);
                await ResetAsync(context);
            },
        };

    public static void Map(IEndpointRouteBuilder endpoints, Func<HttpContext, Task> answer) =>
        endpoints.MapPost("/pinyon.peer.v2.Bulk/Send", new RequestDelegate(answer));

    /// <summary>Sends the data as one chunk, followed by the gRPC status if one is given.</summary>
    public static async Task ReplyAsync(HttpContext context, byte[] data, string? status = null)
    {
        await context.Request.Body.CopyToAsync(Stream.Null, context.RequestAborted);
        context.Response.ContentType = Grpc;
        byte[] length = data.Length < 128 ? [(byte)data.Length] : [(byte)(data.Length | 128), (byte)(data.Length >> 7)];
        byte[] chunk = data.Length == 0 ? [] : [0x0A, .. length, .. data];
        byte[] prefix = new byte[5];
        BinaryPrimitives.WriteInt32BigEndian(prefix.AsSpan(1), chunk.Length);
        await context.Response.Body.WriteAsync((byte[])[.. prefix, .. chunk], context.RequestAborted);
        await context.Response.Body.FlushAsync(context.RequestAborted);
        if (status is not null) context.Response.AppendTrailer("grpc-status", status);
    }

    public static byte[] WithLengthPrefix(byte[] message)
    {
        byte[] length = new byte[sizeof(uint)];
        BinaryPrimitives.WriteInt32LittleEndian(length, message.Length);
        return [.. length, .. message];
    }

    private static Task HttpAsync(HttpContext context, int status, string contentType)
    {
        context.Response.StatusCode = status;
        context.Response.ContentType = contentType;
        return context.Response.WriteAsync("not gRPC", context.RequestAborted);
    }

    private static Task ResetAsync(HttpContext context)
    {
        context.Features.GetRequiredFeature<IHttpResetFeature>().Reset(2);
        return Task.CompletedTask;
    }
}
