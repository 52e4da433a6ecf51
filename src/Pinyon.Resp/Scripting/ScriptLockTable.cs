using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Pinyon.Transactions;

namespace Pinyon.Resp.Scripting;

/// <summary>The expiring locks with which a long script excludes other scripts from keys that this node owns.</summary>
/// <remarks>
/// A request is the holder's token, the locks' duration in ticks (0 to release them), and the hashes of the keys.
/// </remarks>
internal sealed class ScriptLockTable(TimeProvider time)
{
    public const string ProcedureName = "script-lock";

    /// <summary>The maximum number of locked keys. Further scripts wait.</summary>
    public const int MaxLocks = 65_536;

    private const int TokenBytes = 16;
    private const int HeaderBytes = TokenBytes + sizeof(long);

    private readonly Dictionary<(string Group, ulong KeyHash), (Guid Token, TimeSpan ExpiresAt)> _locks = [];
    private readonly Lock _lock = new();
    private readonly long _createdAt = time.GetTimestamp();
    private volatile bool _isEmpty = true;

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
    public ReadOnlyMemory<byte> Receive(ITransactionView view, ReadOnlyMemory<byte> request)
    {
        var token = new Guid(request.Span[..TokenBytes]);
        var duration = new TimeSpan(BinaryPrimitives.ReadInt64LittleEndian(request.Span[TokenBytes..]));
        ReadOnlySpan<ulong> hashes = MemoryMarshal.Cast<byte, ulong>(request.Span[HeaderBytes..]);
        lock (_lock)
        {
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
        lock (_lock) return Array.Exists(keys, key => IsHeldByOther(group, HashOf(key), Guid.Empty));
    }

    // The hash must be the same in every process.
    private static ulong HashOf(CacheKey key) =>
        BinaryPrimitives.ReadUInt64LittleEndian(SHA256.HashData(key.Bytes.Span));

    private bool CanLock(string group, ReadOnlySpan<ulong> hashes, Guid token)
    {
        foreach (ulong hash in hashes)
        {
            if (IsHeldByOther(group, hash, token)) return false;
        }

        if (_locks.Count + hashes.Length <= MaxLocks) return true;
        TimeSpan now = Now;
        foreach (((string, ulong) key, (_, TimeSpan expiresAt)) in _locks)
        {
            if (expiresAt <= now) _locks.Remove(key);
        }

        return _locks.Count + hashes.Length <= MaxLocks;
    }

    private bool IsHeldByOther(string group, ulong hash, Guid token) =>
        _locks.TryGetValue((group, hash), out var held) && held.Token != token && held.ExpiresAt > Now;
}
