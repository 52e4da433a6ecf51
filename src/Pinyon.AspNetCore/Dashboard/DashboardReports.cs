using System.Text;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using Pinyon.Cluster;
using Pinyon.Diagnostics;
using Pinyon.Routing;
using Pinyon.Store;

namespace Pinyon.AspNetCore.Dashboard;

/// <summary>
/// Builds the JSON objects that describe a node and a key to the dashboard. They never contain cached values.
/// </summary>
internal static class DashboardReports
{
    private const int SpokeCount = 128;
    private const int MaxHotKeys = 6;
    private const int MaxKeyLength = 1024;

    public static JsonObject ToJson(PinyonNode node, string? knownRingChecksum, DashboardPermissions user)
    {
        ClusterView view = node.View;
        string ring = $"{view.RingChecksum:x16}";
        KeyValuePair<string, GroupStatistics>[] groups =
        [
            .. ((INodeStatisticsSource)node).Groups
                .Where(group => user.SeesGroup(group.Key))
                .OrderBy(group => group.Key, StringComparer.Ordinal),
        ];
        return new JsonObject
        {
            ["name"] = view.Self.Name,
            ["ring"] = ring,
            ["owners"] = ring == knownRingChecksum ? null : CountSlotsByOwner(view),
            ["members"] = ToJsonArray(node.Membership.Current.Members
                .Where(member => member.State is not MemberState.Left).Select(member => ToJson(member, view, user))),
            ["groups"] = ToJsonArray(groups.Select(group => ToJson(group.Key, group.Value))),
            ["hotKeys"] = ToJsonArray(groups
                .Where(group => node.DeclaresGroup(group.Key))
                .SelectMany(
                    group => node.GetLocalGroup(group.Key).GetHottestKeys(MaxHotKeys), (group, hot) => (group.Key, hot))
                .OrderByDescending(each => each.hot.ReadsPerSecond).Take(MaxHotKeys)
                .Select(each => ToJson(each.Key, each.hot))),
            ["migration"] = ToJson(node.Statistics.Migration, user),
        };
    }

    public static JsonObject ToJson(KeyExplanation key) => new()
    {
        ["slot"] = key.Slot,
        ["owner"] = key.Owner.Name,
        ["fallback"] = key.FallbackNodes is [var next, ..] ? next.Name : null,
        ["replicas"] = ToJsonArray(key.Replicas.Select(member => (JsonNode)member.Name)),
        ["leaseHolders"] = ToJsonArray(key.LeaseHolders.Select(name => (JsonNode)name)),
        ["found"] = key.IsFound,
        ["hot"] = key.IsHot,
        ["age"] = key.Age?.TotalSeconds,
        ["timeToLive"] = key.TimeToLive?.TotalSeconds,
    };

    /// <summary>
    /// Returns, for each member, how many slots it owns in each range of 128 consecutive slots. The dashboard draws
    /// each range as one spoke of the ring.
    /// </summary>
    private static JsonArray CountSlotsByOwner(ClusterView view)
    {
        int[][] counts = [.. view.Members.Select(_ => new int[SpokeCount])];
        for (int slot = 0; slot < KeySlot.Count; slot++)
        {
            counts[view.Slots.OwnerOf(slot)][slot * SpokeCount / KeySlot.Count]++;
        }

        return ToJsonArray(view.Members.Zip(counts, (member, spokes) => new JsonObject
        {
            ["name"] = member.Name,
            ["spokes"] = ToJsonArray(spokes.Select(count => (JsonNode)count)),
        }));
    }

    private static JsonObject ToJson(Member member, ClusterView view, DashboardPermissions user) => new()
    {
        ["name"] = member.Name,
        ["address"] = user.SeesNode ? $"{member.Address}" : "",
        ["state"] = view.FindLink(member.Name) switch
        {
            { IsLeaving: true } => "leaving",
            { State: LinkState.Down } => "unreachable",
            _ => SnakeCase<MemberState>.Of(member.State),
        },
    };

    private static JsonObject ToJson(string name, GroupStatistics group) => new()
    {
        ["name"] = name,
        ["reads"] = group.Gets,
        ["forwarded"] = group.PeerLoads,
        ["hits"] = group.Hits + group.NearCache.Hits,
        ["writes"] = group.Store.Writes,
        ["loads"] = group.LoadsDeduplicated,
        ["entries"] = group.Store.Entries,
        ["evicted"] = group.Store.Evicted,
        ["bytes"] = group.Store.Bytes + group.NearCache.Bytes,
        ["budget"] = group.BudgetBytes,
    };

    private static JsonObject ToJson(string group, HotKey hot) => new()
    {
        ["group"] = group,
        ["key"] = Encoding.UTF8.GetString(hot.Key.Span[..Math.Min(hot.Key.Length, MaxKeyLength)]),
        ["isExact"] = hot.Key.Length <= MaxKeyLength && Utf8.IsValid(hot.Key.Span),
        ["rate"] = hot.ReadsPerSecond,
    };

    private static JsonObject ToJson(MigrationStatistics migration, DashboardPermissions user) => new()
    {
        ["importing"] = migration.SlotsImporting,
        ["migrating"] = migration.SlotsMigrating,
        ["migrated"] = migration.SlotsMigrated,
        ["entries"] = user.SeesNode ? migration.Entries : null,
        ["bytes"] = user.SeesNode ? migration.Bytes : null,
    };

    private static JsonArray ToJsonArray(IEnumerable<JsonNode> items) => new(items.ToArray());
}
