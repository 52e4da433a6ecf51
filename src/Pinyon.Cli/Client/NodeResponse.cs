using System.Text.Json.Serialization.Metadata;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Client;

/// <summary>A response whose body has not been read yet.</summary>
internal sealed class NodeResponse(NodeClient client, HttpResponseMessage message, RequestTimer timer) : IDisposable
{
    /// <summary>The size limit of a body that is read into memory. Only a file can be larger.</summary>
    public const int MaxBufferedBytes = 64 << 20;

    private const int CopyBufferBytes = 64 << 10;

    private long _receivedBytes;

    /// <summary>The entry's version, or null if the response has no ETag.</summary>
    public string? Version => GetHeader("ETag")?.Trim('"');

    /// <summary>The entry's remaining time to live in milliseconds, or null.</summary>
    public long? TimeToLive => long.TryParse(GetHeader(RestHeaders.TimeToLive), out long value) ? value : null;

    /// <summary>Whether the value has expired, and was returned because its origin fails.</summary>
    public bool IsStale => GetHeader("Cache-Status")?.Contains("stale-if-error", StringComparison.Ordinal) is true;

    /// <summary>Whether the value is private, or has expired. An expired value has one millisecond left.</summary>
    public bool MayBeUncached => TimeToLive <= 1 || message.Headers.CacheControl is { NoStore: true };

    /// <summary>Whether the value is too large for one entry, so that it can have any size.</summary>
    public bool IsFile => GetHeader(RestHeaders.Type) is RestHeaders.FileType;

    /// <summary>The cursor of a scan's next page, or null.</summary>
    public string? NextCursor => GetHeader(RestHeaders.NextCursor) is { } text ? Uri.UnescapeDataString(text) : null;

    public string? ContentType =>
        message.Content.Headers.NonValidated.TryGetValues("Content-Type", out var values) ? $"{values}" : null;

    public long? Length => message.Content.Headers.ContentLength;

    /// <summary>Passes the body to <paramref name="write"/> in chunks. The timeout applies to each chunk.</summary>
    /// <exception cref="NodeException">The connection broke or timed out.</exception>
    public async Task CopyToAsync(Action<ReadOnlySpan<byte>> write)
    {
        await using Stream body = await message.Content.ReadAsStreamAsync(timer.Token);
        byte[] buffer = new byte[CopyBufferBytes];
        while (await ReadChunkAsync(body, buffer) is > 0 and var count) write(buffer.AsSpan(0, count));
    }

    /// <summary>Reads the whole body into memory.</summary>
    /// <exception cref="NodeException">The connection broke or timed out, or the body is too large.</exception>
    public async Task<ReadOnlyMemory<byte>> ReadBytesAsync()
    {
        if (Length > MaxBufferedBytes) throw NodeException.FromInvalidResponse(client.Address);

        using var bytes = new MemoryStream((int)(Length ?? 0));
        await CopyToAsync(chunk =>
        {
            if (bytes.Length + chunk.Length > MaxBufferedBytes) throw NodeException.FromInvalidResponse(client.Address);
            bytes.Write(chunk);
        });
        return bytes.GetBuffer().AsMemory(0, (int)bytes.Length);
    }

    /// <summary>Reads the body as JSON.</summary>
    /// <exception cref="NodeException">The connection broke or timed out, or the body has another format.</exception>
    public async Task<T> ReadJsonAsync<T>(JsonTypeInfo<T> type) => client.ParseJson(await ReadBytesAsync(), type);

    public void Dispose()
    {
        message.Dispose();
        timer.Dispose();
    }

    private string? GetHeader(string name) =>
        message.Headers.NonValidated.TryGetValues(name, out var values) ? $"{values}" : null;

    private async ValueTask<int> ReadChunkAsync(Stream body, byte[] buffer)
    {
        try
        {
            timer.Restart();
            int count = await body.ReadAsync(buffer, timer.Token);
            _receivedBytes += count;
            return count;
        }
        catch (Exception exception) when (NodeException.IsConnectionError(exception))
        {
            timer.ThrowIfInterrupted();
            throw IsFile && Length is { } length
                ? NodeException.FromAbortedDownload(_receivedBytes, length, client.Timeout, exception)
                : NodeException.FromConnectionError(client.Address, client.Timeout, exception);
        }
        finally
        {
            // The consumer of the chunk, such as a pager, may take any time.
            timer.Pause();
        }
    }
}
