using Pinyon.Messages;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Store;

namespace Pinyon.Resp.Execution;

/// <summary>
/// Protects the origin from clients that miss the same key at the same time; see
/// <see cref="GroupOptions.StampedeTimeout"/>. A feature of a session, which remembers the session's load leases.
/// </summary>
internal sealed class StampedeGuard
{
    // The first GET that misses a key acquires the key's load lease and returns nil. Other GETs wait until a write of
    // the key revokes the lease. The client never sees the lease.
    //
    // Many callers can share one connection, whose commands run in order. If a GET waited on a connection that holds a
    // lease, it would delay the SET that others, or the GET itself, are waiting for. Such a GET returns nil at once.
    // The lease outlives a closed connection, because the client may send its SET over another one.

    /// <summary>The number of leases that a session tracks by key. Further leases count until they expire.</summary>
    public const int MaxTrackedLeases = 256;

    /// <summary>The expiration timestamps of the session's leases, by group and key hash.</summary>
    private readonly Dictionary<(string Group, ulong KeyHash), long> _leases = [];

    private long _untrackedLeasesExpireAt = long.MinValue;

    /// <summary>Returns the group's longest wait for a missing key, or null if GET does not wait.</summary>
    public static TimeSpan? GetTimeout(CacheGroup group) =>
        group.Api.Options.HasLoader ? null : group.Api.Options.StampedeTimeout;

    /// <summary>Acquires the lease of a missing key, or waits until its holder has written the key.</summary>
    /// <param name="session">The session whose GET has missed.</param>
    /// <param name="group">The key's group, which has a stampede timeout.</param>
    /// <param name="key">The missing key.</param>
    /// <param name="deadline">The end of the wait.</param>
    /// <returns>True if the key has a value now, or false if the GET is to return nil.</returns>
    public async ValueTask<bool> WaitForValueAsync(
        RespSession session, CacheGroup group, CacheKey key, Deadline deadline)
    {
        // A client that may not write the key would only make the others wait until its lease expires.
        if (session.Grant?.AllowsGroup(group.Name, RespPermissions.Write) is not true) return false;

        TimeProvider time = session.Server.Time;
        TimeSpan duration = group.Api.Options.StampedeTimeout!.Value;
        (bool isGranted, bool hasEntry) =
            await group.Api.Leases.AcquireOrWaitAsync(key, duration, TimeSpan.Zero, session.Closed);
        if (!isGranted && !hasEntry && !HoldsLease(time.GetTimestamp()))
        {
            await session.FlushAsync();
            (isGranted, hasEntry) =
                await group.Api.Leases.AcquireOrWaitAsync(key, duration, deadline.Remaining, session.Closed);
        }

        if (isGranted)
        {
            long now = time.GetTimestamp();
            Track((group.Name, key.Hash), now, now + (long)(duration.TotalSeconds * time.TimestampFrequency));
        }

        return hasEntry;
    }

    /// <summary>Forgets the leases that a successful write command of this session has certainly revoked.</summary>
    public void OnWritten(string group, DataCommand command, CommandArguments arguments)
    {
        if (_leases.Count == 0 || command.GetKind(arguments) is not ProcedureKind.PlainWrite) return;
        for (int i = 0; i < command.CountKeys(arguments); i++)
        {
            _leases.Remove((group, new EntryKey(command.GetKey(arguments, i)).Hash));
        }
    }

    private bool HoldsLease(long now)
    {
        RemoveExpired(now);
        return _leases.Count > 0 || now < _untrackedLeasesExpireAt;
    }

    private void Track((string Group, ulong KeyHash) lease, long now, long expiresAt)
    {
        RemoveExpired(now);
        if (_leases.Count < MaxTrackedLeases) _leases[lease] = expiresAt;
        else _untrackedLeasesExpireAt = Math.Max(_untrackedLeasesExpireAt, expiresAt);
    }

    private void RemoveExpired(long now)
    {
        foreach (((string, ulong) lease, long expiresAt) in _leases)
        {
            if (expiresAt <= now) _leases.Remove(lease);
        }
    }
}
