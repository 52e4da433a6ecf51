using System.IO.Hashing;
using System.Runtime.InteropServices;
using Pinyon.Cli.Client;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Dumps;

/// <summary>Finds out how many entries of a dump the cluster has accepted, but no longer has after the load.</summary>
/// <remarks>
/// A full cache accepts every write and evicts other entries, so only a scan can tell which entries remain. The scan is
/// compared with a hash of each accepted key. It is skipped for a group whose statistics show no new eviction.
/// </remarks>
/// <param name="client">The client for the node.</param>
/// <param name="time">The clock that tells an expired entry from an evicted one.</param>
/// <param name="groups">The names of the dump's groups.</param>
internal sealed class LoadVerifier(NodeClient client, TimeProvider time, IReadOnlyList<string> groups)
{
    private static readonly Comparer<AcceptedKey> ByHash =
        Comparer<AcceptedKey>.Create((left, right) => left.Hash.CompareTo(right.Hash));

    /// <summary>The hash and the state of each accepted key, by the index of its group.</summary>
    private readonly List<AcceptedKey>[] _accepted = [.. groups.Select(_ => new List<AcceptedKey>())];

    private readonly Lock _lock = new();
    private readonly long _startTimestamp = time.GetTimestamp();
    private GroupList? _before;

    /// <summary>Reads the cluster's statistics. Call this method before the first entry is stored.</summary>
    public async Task BeginAsync(CancellationToken cancellationToken) =>
        _before = await GetStatisticsAsync(cancellationToken);

    /// <summary>Records an entry that the cluster has stored, or whose key it already had. Thread-safe.</summary>
    /// <param name="entry">The entry.</param>
    /// <param name="lifetime">The milliseconds until the entry can expire.</param>
    /// <param name="hasExisted">Whether the key already had an entry.</param>
    public void Record(DumpEntry entry, long lifetime, bool hasExisted)
    {
        // A scan of keys does not list the empty key.
        if (entry.Key.Length == 0) return;

        double expiresAt = Math.Min(GetElapsedSeconds() + (lifetime / 1000.0), int.MaxValue);
        var key = new AcceptedKey(XxHash3.HashToUInt64(entry.Key), (int)expiresAt, hasExisted);
        lock (_lock) _accepted[entry.GroupIndex].Add(key);
    }

    /// <summary>Counts the recorded entries that are missing although they have not expired.</summary>
    public async Task<DroppedEntries> VerifyAsync(CancellationToken cancellationToken)
    {
        GroupList after = await GetStatisticsAsync(cancellationToken);
        var dropped = new DroppedEntries(Loaded: 0, Existing: 0, UncheckedGroups: []);
        foreach ((string group, List<AcceptedKey> keys) in groups.Zip(_accepted))
        {
            if (keys.Count == 0 || HasEvictedNothing(group, after)) continue;
            try
            {
                dropped = await AddMissingAsync(dropped, group, keys, cancellationToken);
            }
            catch (NodeException exception) when (exception.Status == 403)
            {
                dropped = dropped with { UncheckedGroups = [.. dropped.UncheckedGroups, group] };
            }
        }

        return dropped;
    }

    /// <summary>Returns a group's evictions in the whole cluster, or null if they are unknown.</summary>
    private static long? GetEvictions(GroupInfo? group) =>
        group is { MissingMembers.Count: > 0 } ? null : group?.Statistics?.Evictions;

    private bool HasEvictedNothing(string group, GroupList after)
    {
        // A Redis database is listed only once it is in use.
        GroupInfo? earlier = _before!.Groups.FirstOrDefault(each => each.Name == group);
        long? evictions = earlier is null ? 0 : GetEvictions(earlier);
        return evictions is not null
            && evictions == GetEvictions(after.Groups.FirstOrDefault(each => each.Name == group));
    }

    private Task<GroupList> GetStatisticsAsync(CancellationToken cancellationToken) =>
        client.GetAsync("/v1/groups", ClusterJsonContext.Default.GroupList, cancellationToken);

    private double GetElapsedSeconds() => time.GetElapsedTime(_startTimestamp).TotalSeconds;

    private async Task<DroppedEntries> AddMissingAsync(
        DroppedEntries dropped, string group, List<AcceptedKey> keys, CancellationToken cancellationToken)
    {
        keys.Sort(ByHash);
        bool[] isPresent = new bool[keys.Count];
        IAsyncEnumerable<IReadOnlyList<ScannedKey>> pages =
            KeyScanner.ScanAsync(client, group, prefix: null, match: null, cancellationToken);
        await foreach (IReadOnlyList<ScannedKey> page in pages)
        {
            foreach (ScannedKey scanned in page)
            {
                var key = new AcceptedKey { Hash = XxHash3.HashToUInt64(scanned.GetKeyBytes()) };
                int index = keys.BinarySearch(key, ByHash);
                if (index >= 0) isPresent[index] = true;
            }
        }

        // A dump can have a key twice. The search returns the same index for both records.
        double now = GetElapsedSeconds();
        IEnumerable<AcceptedKey> missing =
            keys.Where(key => key.ExpiresAt > now && !isPresent[keys.BinarySearch(key, ByHash)]);
        return dropped with
        {
            Loaded = dropped.Loaded + missing.Count(key => !key.HasExisted),
            Existing = dropped.Existing + missing.Count(key => key.HasExisted),
        };
    }

    /// <summary>A key of the dump that the cluster had during the load.</summary>
    /// <param name="Hash">The hash of the key.</param>
    /// <param name="ExpiresAt">The seconds after the start of the load from which the entry may have expired.</param>
    /// <param name="HasExisted">Whether the key had an entry before the load.</param>
    [StructLayout(LayoutKind.Auto)]
    private readonly record struct AcceptedKey(ulong Hash, int ExpiresAt, bool HasExisted);
}

/// <summary>The entries of a dump that the cluster no longer has at the end of a load.</summary>
/// <param name="Loaded">The number of missing entries that the load has stored.</param>
/// <param name="Existing">The number of missing entries that the load has skipped because their keys existed.</param>
/// <param name="UncheckedGroups">The groups whose keys the token may not list.</param>
internal sealed record DroppedEntries(long Loaded, long Existing, IReadOnlyList<string> UncheckedGroups);
