using System.Text.Json;
using System.Text.Json.Serialization;

namespace Pinyon.EntityFrameworkCore.PostgreSql;

/// <summary>The cache entry that names the one instance that follows a database, and holds its status.</summary>
/// <remarks>
/// Freshness does not depend on the lease being exclusive, because a second listener only repeats removals. Unlike an
/// advisory lock, the lease costs the waiting instances no database connection, and each side of a partition gets its
/// own listener.
/// </remarks>
/// <param name="group">The group that stores the lease.</param>
/// <param name="key">The key of the lease.</param>
internal sealed class ListenerLease(CacheGroup group, string key)
{
    /// <summary>The time after its last renewal at which the lease becomes free.</summary>
    public static readonly TimeSpan Duration = TimeSpan.FromSeconds(5);

    /// <summary>The condition that holds while the lease is as this instance has written it, or null.</summary>
    private WriteCondition? _ifStillOwn;

    /// <summary>Returns the current state of the lease.</summary>
    public async Task<LeaseState> ReadAsync(CancellationToken token)
    {
        if (await group.GetIfPresentAsync(key, token) is not { } entry)
        {
            return new LeaseState(Holder: null, WriteCondition.IfAbsent, TimeSpan.Zero);
        }

        var ifUnchanged = WriteCondition.IfVersion(entry.Version);
        try
        {
            var holder = JsonSerializer.Deserialize(entry.Bytes.Span, LeaseJsonContext.Default.ListenerStatus);
            return new LeaseState(holder, ifUnchanged, entry.TimeToLive ?? Duration);
        }
        catch (JsonException)
        {
            return new LeaseState(Holder: null, ifUnchanged, TimeSpan.Zero); // Any client can write to the group.
        }
    }

    public async Task<bool> TryWriteAsync(ListenerStatus status, WriteCondition condition, CancellationToken token)
    {
        try
        {
            return await TrySetAsync(status, condition, token);
        }
        catch (CacheException exception) when (exception.Failure is CacheFailure.UpdateRefused)
        {
            // Two listeners are better than none. The next renewal reveals which of them has the lease.
            await group.SetAsync(key, Serialize(status), token);
            return true;
        }
    }

    /// <summary>Writes this instance's status unless another one holds the lease, usually in one request.</summary>
    /// <returns>The status that the lease has afterwards, or null if another instance has just written it.</returns>
    public async Task<ListenerStatus?> RenewAsync(ListenerStatus status, CancellationToken token)
    {
        try
        {
            if (_ifStillOwn is { } ifStillOwn && await TrySetAsync(status, ifStillOwn, token)) return status;
        }
        catch (CacheException exception) when (exception.Failure is CacheFailure.UpdateRefused)
        {
            // Only a read can tell who has the lease.
        }

        LeaseState lease = await ReadAsync(token);
        if (lease.Holder is { } holder && holder.SlotName != status.SlotName) return holder;
        return await TryWriteAsync(status, lease.IfUnchanged, token) ? status : null;
    }

    /// <summary>
    /// Records that the tags of all commits from before the start of a slot have been removed, for the tables of one
    /// version of the publication.
    /// </summary>
    public async Task ConfirmHandoverAsync(string slotName, string? publicationVersion, CancellationToken token)
    {
        var empty = new CacheValue(bytes: default, timeToLive: Duration);
        await group.TrySetAsync($"{slotName}/{publicationVersion}", empty, WriteCondition.Always, token);
    }

    /// <summary>Returns whether <see cref="ConfirmHandoverAsync"/> was called with the same arguments.</summary>
    public async Task<bool> IsConfirmedAsync(string slotName, string? publicationVersion, CancellationToken token) =>
        await group.GetIfPresentAsync($"{slotName}/{publicationVersion}", token) is not null;

    private static CacheValue Serialize(ListenerStatus status) =>
        new(JsonSerializer.SerializeToUtf8Bytes(status, LeaseJsonContext.Default.ListenerStatus), timeToLive: Duration);

    private async Task<bool> TrySetAsync(ListenerStatus status, WriteCondition condition, CancellationToken token)
    {
        _ifStillOwn = null;
        SetResult result = await group.TrySetAsync(key, Serialize(status), condition, token);
        if (result.IsStored) _ifStillOwn = WriteCondition.IfVersion(result.Version);
        return result.IsStored;
    }
}

/// <summary>The result of a read of the <see cref="ListenerLease"/>.</summary>
/// <param name="Holder">The holder's status, or null if the lease is free.</param>
/// <param name="IfUnchanged">The condition with which to replace that status.</param>
/// <param name="Remaining">The time after which the lease is free, unless it is renewed.</param>
internal sealed record LeaseState(ListenerStatus? Holder, WriteCondition IfUnchanged, TimeSpan Remaining);

/// <summary>The state of the lease holder's <see cref="LogFollower"/>, which all instances can read.</summary>
internal sealed record ListenerStatus(
    string SlotName, ulong StartPosition, long LagBytes, long RetainedBytes, string? Problem)
{
    /// <summary>Whether the holder is stopping or has failed, so that another instance should take the lease.</summary>
    public bool IsResigning { get; init; }

    /// <summary>The identity of the followed database, or null unless the holder is at most seconds behind.</summary>
    public string? CurrentDatabase { get; init; }

    /// <summary>A hash of the names of the tables that the holder has checked, which a deployment can change.</summary>
    public ulong TableChecksum { get; init; }
}

[JsonSerializable(typeof(ListenerStatus))]
internal sealed partial class LeaseJsonContext : JsonSerializerContext;
