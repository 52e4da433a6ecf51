using System.Buffers;
using System.Runtime.InteropServices;

namespace Pinyon.AspNetCore.Distributed;

/// <summary>
/// Helper methods that read cached values into arrays and buffer writers, and write values from byte sequences, with as
/// few copies as possible.
/// </summary>
internal static class GroupBuffers
{
    /// <summary>
    /// Returns the entry's value as an array that the caller may modify, or null if there is no entry. Copies the value
    /// only if it is part of a larger array, or may come from a loader, whose bytes several callers share.
    /// </summary>
    public static byte[]? ToArray(CacheGroup group, in CacheEntry? entry)
    {
        if (entry?.Bytes is not { } value) return null;
        bool isWholeArray =
            MemoryMarshal.TryGetArray(value, out ArraySegment<byte> segment) && segment.Array?.Length == segment.Count;
        return isWholeArray && !group.Api.HasLoader ? segment.Array : value.ToArray();
    }

    /// <inheritdoc cref="CacheGroup.CopyToAsync" path="/summary"/>
    public static ValueTask<bool> ReadAsync(
        CacheGroup group, CacheKey key, IBufferWriter<byte> destination, CancellationToken cancellationToken) =>
        cancellationToken.IsCancellationRequested
            ? ValueTask.FromCanceled<bool>(cancellationToken)
            : group.CopyToAsync(key, destination, cancellationToken);

    /// <summary>
    /// Stores <paramref name="bytes"/> under a key, with the expiration and tags of <paramref name="value"/>. A single
    /// segment is passed on without copying; multiple segments are first joined in a pooled array. With a
    /// <paramref name="startVersion"/>, the value is not stored if one of its tags was removed after that version.
    /// </summary>
    public static async ValueTask WriteAsync(
        CacheGroup group,
        CacheKey key,
        ReadOnlySequence<byte> bytes,
        CacheValue value,
        ulong? startVersion,
        CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        cancellationToken.ThrowIfCancellationRequested();
        if (value.TimeToLive <= TimeSpan.Zero)
        {
            // The new value has already expired, so remove the key instead. Doing nothing would leave the old value in
            // the cache.
            await group.RemoveAsync(key, cancellationToken);
        }
        else if (bytes.IsSingleSegment)
        {
            await SetAsync(bytes.First);
        }
        else
        {
            int length = checked((int)bytes.Length);
            byte[] joined = ByteArrays.Rent(length);
            bytes.CopyTo(joined);
            await SetAsync(joined.AsMemory(0, length));
            ByteArrays.Return(joined);
        }

        ValueTask SetAsync(ReadOnlyMemory<byte> all) => startVersion is { } version
            ? group.Api.SetUnlessInvalidatedAsync(key, value with { Bytes = all }, version, cancellationToken)
            : group.SetAsync(key, value with { Bytes = all }, cancellationToken);
    }
}
