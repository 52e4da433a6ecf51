using System.Text;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using Pinyon.Cluster;
using Pinyon.Observation;
using Pinyon.Routing;
using Pinyon.Store;

namespace Pinyon.AspNetCore.Dashboard;

/// <summary>
/// Builds the JSON objects that describe a node and a key to the dashboard. They never contain cached values.
/// </summary>
internal static class DashboardReports
{
    private const int Spokes = 128;
    private const int HotKeys = 6;
    private const int LongestKey = 1024;

    public static JsonObject Of(PinyonNode node, string? knownRing)
    {
        ClusterView view = node.View;
        string ring = $"{view.Ring:x16}";
        KeyValuePair<string, GroupStatistics>[] groups =
            [.. ((IObservedNode)node).Groups.OrderBy(group => group.Key, StringComparer.Ordinal)];
        return new JsonObject
        {
            ["name"] = view.Self.Name,
            ["ring"] = ring,
            ["owners"] = ring == knownRing ? null : OwnersOf(view),
            ["members"] = List(node.Membership.Current.Members
                .Where(member => member.State is not MemberState.Left).Select(member => Of(member, view))),
            ["groups"] = List(groups.Select(group => Of(group.Key, group.Value))),
            ["hotKeys"] = List(groups
                .SelectMany(group => node.OwnerFor(group.Key).Hottest(HotKeys), (group, hot) => (group.Key, hot))
                .OrderByDescending(each => each.hot.ReadsPerSecond).Take(HotKeys)
                .Select(each => Of(each.Key, each.hot))),
            ["handoff"] = Of(node.Statistics.Handoff),
        };
    }

    public static JsonObject Of(KeyExplanation key) => new()
    {
        ["slot"] = key.Slot,
        ["owner"] = key.Owner.Name,
        ["fallback"] = key.NextOwners is [var next, ..] ? next.Name : null,
        ["replicas"] = List(key.Replicas.Select(member => (JsonNode)member.Name)),
        ["leaseHolders"] = List(key.Holders.Select(name => (JsonNode)name)),
        ["found"] = key.IsFound,
        ["hot"] = key.IsHot,
        ["age"] = key.Age?.TotalSeconds,
        ["timeToLive"] = key.TimeToLive?.TotalSeconds,
    };

    /// <summary>
    /// Returns, for each member, how many slots it owns in each range of 128 consecutive slots. The dashboard draws
    /// each range as one spoke of the ring.
    /// </summary>
    private static JsonArray OwnersOf(ClusterView view)
    {
        int[][] counts = [.. view.Members.Select(_ => new int[Spokes])];
        for (int slot = 0; slot < KeySlot.Count; slot++)
        {
            counts[view.Slots.OwnerOf(slot)][slot * Spokes / KeySlot.Count]++;
        }

        return List(view.Members.Zip(counts, (member, spokes) => new JsonObject
        {
            ["name"] = member.Name,
            ["spokes"] = List(spokes.Select(count => (JsonNode)count)),
        }));
    }

    private static JsonObject Of(Member member, ClusterView view) => new()
    {
        ["name"] = member.Name,
        ["address"] = $"{member.Address}",
        ["state"] = view.Find(member.Name) switch
        {
            { IsLeaving: true } => "leaving",
            { State: LinkState.Down } => "unreachable",
            _ => SnakeCase<MemberState>.Of(member.State),
        },
    };

    private static JsonObject Of(string name, GroupStatistics group) => new()
    {
        ["name"] = name,
        ["reads"] = group.Gets,
        ["forwarded"] = group.PeerLoads,
        ["hits"] = group.Hits + group.Copies.Hits,
        ["writes"] = group.Store.Writes,
        ["loads"] = group.LoadsDeduplicated,
        ["entries"] = group.Store.Entries,
        ["evicted"] = group.Store.Evicted,
        ["bytes"] = group.Store.Bytes + group.Copies.Bytes,
        ["budget"] = group.BudgetBytes,
    };

    private static JsonObject Of(string group, HotKey hot) => new()
    {
        ["group"] = group,
        ["key"] = Encoding.UTF8.GetString(hot.Key.Span[..Math.Min(hot.Key.Length, LongestKey)]),
        ["isExact"] = hot.Key.Length <= LongestKey && Utf8.IsValid(hot.Key.Span),
        ["rate"] = hot.ReadsPerSecond,
    };

    private static JsonObject Of(HandoffStatistics handoff) => new()
    {
        ["awaited"] = handoff.SlotsAwaited,
        ["leaving"] = handoff.SlotsLeaving,
        ["given"] = handoff.SlotsGiven,
        ["entries"] = handoff.Entries,
        ["bytes"] = handoff.Bytes,
    };

    private static JsonArray List(IEnumerable<JsonNode> items) => new(items.ToArray());
}
