using System.Buffers;
using System.Runtime.InteropServices;

namespace Pinyon.AspNetCore.Distributed;

/// <summary>Moves values between a group and the buffers of its callers.</summary>
internal static class GroupBuffers
{
    /// <summary>The most that a destination is asked for at once.</summary>
    private const int Piece = 16 << 10;

    /// <summary>An entry is the caller's own copy, so it is copied again only if it is a part of an array.</summary>
    public static byte[]? ToArray(in CacheEntry? entry) => entry?.Value is not { } value ? null
        : MemoryMarshal.TryGetArray(value, out ArraySegment<byte> part) && part.Array?.Length == part.Count ? part.Array
        : value.ToArray();

    /// <summary>Reads a value. A long one goes to the destination in pieces, from where it lies.</summary>
    /// <exception cref="CacheException">It could not be read; the destination may have a part of it.</exception>
    public static async ValueTask<bool> ReadAsync(
        Group group, CacheKey key, IBufferWriter<byte> destination, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (await group.OpenAsync(key, cancellationToken) is not { } entry) return false;

        await using Stream? stream = entry.Stream;
        if (stream is null) destination.Write(entry.Value.Span);
        else await CopyAsync(stream, destination, cancellationToken);
        return true;
    }

    /// <summary>Writes a value. One segment is passed on as it is; several are joined in a pooled array.</summary>
    public static async ValueTask WriteAsync(
        Group group, CacheKey key, ReadOnlySequence<byte> bytes, CacheValue value, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (value.TimeToLive <= TimeSpan.Zero)
        {
            await group.RemoveAsync(key, cancellationToken);   // it has expired, and still replaces the old value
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
            while (value.Length - value.Position is > 0 and var left)
            {
                Memory<byte> buffer = destination.GetMemory((int)Math.Min(left, Piece));
                destination.Advance(await value.ReadAsync(buffer, cancellationToken));
            }
        }
        catch (IOException fault)
        {
            throw new CacheException(CacheFailure.BrokenAnswer, $"The value broke off: {fault.Message}", fault);
        }
    }
}
