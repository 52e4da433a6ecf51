using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Pinyon.Transactions;

namespace Pinyon.Resp.Scripting;

/// <summary>The expiring locks with which a long script excludes other scripts from keys that this node owns.</summary>
/// <remarks>
/// A request is the holder's token, the locks' duration in ticks (0 to release them), and the hashes of the keys.
/// </remarks>
/// <param name="time">The clock by which locks expire.</param>
/// <param name="scriptTimeout">The time limit of a script, which limits the duration of a lock.</param>
internal sealed class ScriptLockTable(TimeProvider time, TimeSpan scriptTimeout)
{
    public const string ProcedureName = "script-lock";

    /// <summary>The maximum number of locked keys. Further scripts wait.</summary>
    public const int MaxLocks = 65_536;

    /// <summary>The multiple of the script timeout for which a lock lasts, which leaves time to write.</summary>
    public const int TimeoutsPerLock = 2;

    private const int TokenBytes = 16;
    private const int HeaderBytes = TokenBytes + sizeof(long);

    private readonly Dictionary<(string Group, ulong KeyHash), (Guid Token, TimeSpan ExpiresAt)> _locks = [];
    private readonly Lock _lock = new();
    private readonly long _createdAt = time.GetTimestamp();
    private volatile bool _isEmpty = true;
    private TimeSpan _purgedAt;

    private TimeSpan Now => time.GetElapsedTime(_createdAt);

    public static byte[] CreateRequest(Guid token, TimeSpan duration, CacheKey[] keys)
    {
        byte[] request = new byte[HeaderBytes + (keys.Length * sizeof(ulong))];
        token.TryWriteBytes(request);
        BinaryPrimitives.WriteInt64LittleEndian(request.AsSpan(TokenBytes), duration.Ticks);
        Span<ulong> hashes = MemoryMarshal.Cast<byte, ulong>(request.AsSpan(HeaderBytes));
        for (int i = 0; i < keys.Length; i++) hashes[i] = HashOf(keys[i]);
        return request;
    }

    /// <summary>Takes or releases all locks of a request. The result is empty if another script holds one.</summary>
    /// <exception cref="InvalidDataException">The request is malformed.</exception>
    public ReadOnlyMemory<byte> Receive(ITransactionView view, ReadOnlyMemory<byte> request)
    {
        if (request.Length < HeaderBytes || (request.Length - HeaderBytes) % sizeof(ulong) != 0)
        {
            throw new InvalidDataException("The request for a script's locks is malformed.");
        }

        var token = new Guid(request.Span[..TokenBytes]);
        long requestedTicks = BinaryPrimitives.ReadInt64LittleEndian(request.Span[TokenBytes..]);
        var duration = new TimeSpan(Math.Min(requestedTicks, TimeoutsPerLock * scriptTimeout.Ticks));
        ReadOnlySpan<ulong> hashes = MemoryMarshal.Cast<byte, ulong>(request.Span[HeaderBytes..]);
        lock (_lock)
        {
            RemoveExpired();
            if (duration > TimeSpan.Zero && !CanLock(view.GroupName, hashes, token)) return default;
            foreach (ulong hash in hashes)
            {
                if (duration > TimeSpan.Zero) _locks[(view.GroupName, hash)] = (token, Now + duration);
                else if (!IsHeldByOther(view.GroupName, hash, token)) _locks.Remove((view.GroupName, hash));
            }

            _isEmpty = _locks.Count == 0;
        }

        return new byte[1];
    }

    public bool IsAnyLocked(string group, CacheKey[] keys)
    {
        if (_isEmpty) return false;
        lock (_lock)
        {
            RemoveExpired();
            return Array.Exists(keys, key => IsHeldByOther(group, HashOf(key), Guid.Empty));
        }
    }

    // The hash must be the same in every process.
    private static ulong HashOf(CacheKey key) =>
        BinaryPrimitives.ReadUInt64LittleEndian(SHA256.HashData(key.Bytes.Span));

    private bool CanLock(string group, ReadOnlySpan<ulong> hashes, Guid token)
    {
        int count = _locks.Count;
        foreach (ulong hash in hashes)
        {
            if (IsHeldByOther(group, hash, token)) return false;
            if (!_locks.ContainsKey((group, hash))) count++;
        }

        return count <= MaxLocks;
    }

    // A holder that has crashed never releases its locks, and any lock in the table slows down all scripts.
    private void RemoveExpired()
    {
        TimeSpan now = Now;
        if (now - _purgedAt < scriptTimeout) return;
        _purgedAt = now;
        foreach (((string, ulong) key, (_, TimeSpan expiresAt)) in _locks)
        {
            if (expiresAt <= now) _locks.Remove(key);
        }

        _isEmpty = _locks.Count == 0;
    }

    private bool IsHeldByOther(string group, ulong hash, Guid token) =>
        _locks.TryGetValue((group, hash), out var held) && held.Token != token && held.ExpiresAt > Now;
}
