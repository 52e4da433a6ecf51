using System.Buffers;
using System.IO.Pipelines;
using Pinyon.Server.Http.Requests;

namespace Pinyon.Server.Http.Answers;

/// <summary>
/// Reads a cached value and writes it as an HTTP response, with the content type, prefix and suffix that a
/// compatibility API requires.
/// </summary>
/// <param name="longAnswer">Streams large values to the client.</param>
/// <param name="contentType">The Content-Type of the response.</param>
/// <param name="before">The bytes to write before the value, if any.</param>
/// <param name="after">The bytes to write after the value, if any.</param>
internal sealed class ValueAnswer(
    LongAnswer longAnswer, string contentType, byte[]? before = null, byte[]? after = null)
{
    /// <summary>
    /// Responds with the value of the key that the <c>key</c> query parameter names, as in <c>?key=pine</c>.
    /// </summary>
    public Task GetAsync(HttpContext context, Keyspace keyspace) =>
        Form.ReadKey(context.Request, out CacheKey key) is { } fault
            ? Replies.FaultAsync(context, fault)
            : GetAsync(context, keyspace, key);

    /// <summary>
    /// Responds with the value of <paramref name="key"/>. If the key is not found, responds with 404 and the error
    /// message that GeeCache and its derivatives use.
    /// </summary>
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

    /// <summary>
    /// Sends a response body that consists of a prefix, a small value and a suffix, in a single flush.
    /// </summary>
    public static async Task SendShortAsync(
        HttpResponse response, ReadOnlyMemory<byte> before, ReadOnlyMemory<byte> value, ReadOnlyMemory<byte> after)
    {
        response.ContentLength = before.Length + value.Length + after.Length;

        // Start the response first, because Kestrel makes an extra copy of any body bytes written before the headers.
        // No cancellation token is needed here or for the flush: both complete when the connection closes.
        await response.StartAsync(CancellationToken.None);
        PipeWriter writer = response.BodyWriter;
        if (!before.IsEmpty) writer.Write(before.Span);
        writer.Write(value.Span);
        if (!after.IsEmpty) writer.Write(after.Span);
        await writer.FlushAsync(CancellationToken.None);
    }
}
