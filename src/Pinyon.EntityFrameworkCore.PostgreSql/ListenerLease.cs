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

    /// <summary>Returns the holder's status, or null for a free lease, and the condition to replace it.</summary>
    public async Task<(ListenerStatus? Holder, WriteCondition IfUnchanged)> ReadAsync(CancellationToken token)
    {
        if (await group.GetIfPresentAsync(key, token) is not { } entry) return (null, WriteCondition.IfAbsent);

        var ifUnchanged = WriteCondition.IfVersion(entry.Version);
        try
        {
            return (JsonSerializer.Deserialize(entry.Bytes.Span, LeaseJsonContext.Default.ListenerStatus), ifUnchanged);
        }
        catch (JsonException)
        {
            return (null, ifUnchanged); // Any client can write to the group.
        }
    }

    public async Task<bool> TryWriteAsync(ListenerStatus status, WriteCondition condition, CancellationToken token)
    {
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(status, LeaseJsonContext.Default.ListenerStatus);
        var value = new CacheValue(json, timeToLive: Duration);
        try
        {
            return (await group.TrySetAsync(key, value, condition, token)).IsStored;
        }
        catch (CacheException exception) when (exception.Failure is CacheFailure.UpdateRefused)
        {
            // Two listeners are better than none. The next renewal reveals which of them has the lease.
            await group.SetAsync(key, value, token);
            return true;
        }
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
}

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
