using System.Buffers;
using System.Runtime.InteropServices;

namespace Pinyon.AspNetCore.Distributed;

/// <summary>
/// Helper methods that read cached values into arrays and buffer writers, and write values from byte sequences, with as
/// few copies as possible.
/// </summary>
internal static class GroupBuffers
{
    /// <summary>The maximum number of bytes that is requested from a destination buffer writer at a time.</summary>
    private const int MaxChunkSize = 16 << 10;

    /// <summary>
    /// Returns the entry's value as an array, or null if there is no entry. The entry's memory already belongs to the
    /// caller, so the value is copied only if it does not span a whole array.
    /// </summary>
    public static byte[]? ToArray(in CacheEntry? entry)
    {
        if (entry?.Value is not { } value) return null;
        bool isWholeArray =
            MemoryMarshal.TryGetArray(value, out ArraySegment<byte> segment) && segment.Array?.Length == segment.Count;
        return isWholeArray ? segment.Array : value.ToArray();
    }

    /// <summary>
    /// Reads the value of a key into <paramref name="destination"/>. A large value is streamed in chunks, without an
    /// intermediate copy of the whole value.
    /// </summary>
    /// <returns>True if the key was found.</returns>
    /// <exception cref="CacheException">
    /// The value could not be read. Part of it may already have been written to <paramref name="destination"/>.
    /// </exception>
    public static async ValueTask<bool> ReadAsync(
        CacheGroup group, CacheKey key, IBufferWriter<byte> destination, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (await group.OpenAsync(key, cancellationToken) is not { } entry) return false;

        await using Stream? stream = entry.Stream;
        if (stream is null) destination.Write(entry.Value.Span);
        else await CopyAsync(stream, destination, cancellationToken);
        return true;
    }

    /// <summary>
    /// Stores <paramref name="bytes"/> under a key, with the expiration and tags of <paramref name="value"/>. A single
    /// segment is passed on without copying; multiple segments are first joined in a pooled array.
    /// </summary>
    public static async ValueTask WriteAsync(
        CacheGroup group,
        CacheKey key,
        ReadOnlySequence<byte> bytes,
        CacheValue value,
        CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (value.TimeToLive <= TimeSpan.Zero)
        {
            // The new value has already expired, so remove the key instead. Doing nothing would leave the old value in
            // the cache.
            await group.RemoveAsync(key, cancellationToken);
        }
        else if (bytes.IsSingleSegment)
        {
            await group.SetAsync(key, value with { Bytes = bytes.First }, cancellationToken);
        }
        else
        {
            int length = checked((int)bytes.Length);
            byte[] joined = ArrayPool<byte>.Shared.Rent(length);
            bytes.CopyTo(joined);
            await group.SetAsync(key, value with { Bytes = joined.AsMemory(0, length) }, cancellationToken);
            ArrayPool<byte>.Shared.Return(joined);
        }
    }

    private static async ValueTask CopyAsync(
        Stream value, IBufferWriter<byte> destination, CancellationToken cancellationToken)
    {
        try
        {
            while (value.Length - value.Position is > 0 and var remaining)
            {
                Memory<byte> buffer = destination.GetMemory((int)Math.Min(remaining, MaxChunkSize));
                destination.Advance(await value.ReadAsync(buffer, cancellationToken));
            }
        }
        catch (IOException exception)
        {
            throw new CacheException(
                CacheFailure.InvalidReply,
                $"The transfer of the value was interrupted: {exception.Message}",
                exception);
        }
    }
}
