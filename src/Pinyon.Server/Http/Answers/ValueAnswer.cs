using System.Buffers;
using System.IO.Pipelines;
using Pinyon.Server.Http.Requests;

namespace Pinyon.Server.Http.Answers;

/// <summary>How a dialect answers with the bytes of a value.</summary>
/// <param name="longAnswer">Sends long values.</param>
/// <param name="contentType">The type of the answer.</param>
/// <param name="before">What stands in front of the value.</param>
/// <param name="after">What stands behind it.</param>
internal sealed class ValueAnswer(
    LongAnswer longAnswer, string contentType, byte[]? before = null, byte[]? after = null)
{
    /// <summary>Answers with the value of the key in the query: <c>?key=pine</c>.</summary>
    public Task GetAsync(HttpContext context, Keyspace keyspace) =>
        Form.ReadKey(context.Request, out CacheKey key) is { } fault
            ? Replies.FaultAsync(context, fault)
            : GetAsync(context, keyspace, key);

    /// <summary>Answers with the value of a key, or with 404 in the words of the GeeCache family.</summary>
    public async Task GetAsync(HttpContext context, Keyspace keyspace, CacheKey key)
    {
        if (await keyspace.GetAsync(key, context.RequestAborted) is not { } entry)
        {
            await Replies.FaultAsync(context, RequestFault.Missing($"{key} not exist"));
            return;
        }

        await using Stream? stream = entry.Stream;
        await SendAsync(context, entry);
    }

    public Task SendAsync(HttpContext context, in CacheEntry entry)
    {
        context.Response.ContentType = contentType;
        return entry.Length > LongAnswer.PieceSize
            ? longAnswer.SendAsync(context, entry, before, after, isText: false)
            : SendShortAsync(context.Response, before, entry.Value, after);
    }

    /// <summary>Sends a whole answer of three parts in one write.</summary>
    public static async Task SendShortAsync(
        HttpResponse response, ReadOnlyMemory<byte> before, ReadOnlyMemory<byte> value, ReadOnlyMemory<byte> after)
    {
        response.ContentLength = before.Length + value.Length + after.Length;

        // What is written before the headers is copied once more. Both waits end with the connection.
        await response.StartAsync(CancellationToken.None);
        PipeWriter writer = response.BodyWriter;
        if (!before.IsEmpty) writer.Write(before.Span);
        writer.Write(value.Span);
        if (!after.IsEmpty) writer.Write(after.Span);
        await writer.FlushAsync(CancellationToken.None);
    }
}
