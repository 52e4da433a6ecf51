using System.Text;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using Pinyon.Reports;

namespace Pinyon.AspNetCore.Dashboard;

/// <summary>
/// Builds the JSON objects that describe a node and a key to the dashboard. They never contain cached values.
/// </summary>
internal static class DashboardReports
{
    private const int SpokeCount = 128;
    private const int MaxHotKeys = 6;

    public static JsonObject ToJson(PinyonNode node, string? knownRingChecksum, DashboardPermissions user)
    {
        string ring = $"{node.RingChecksum:x16}";
        MemberReport report = node.Reports.CreateLocalReport();
        GroupReport[] groups = [.. report.Groups.Where(group => user.SeesGroup(group.Name))];
        return new JsonObject
        {
            ["name"] = node.Self.Name,
            ["ring"] = ring,
            ["owners"] = ring == knownRingChecksum ? null : CountSlotsByOwner(node),
            ["members"] = ToJsonArray(node.Membership.Current.Members
                .Where(member => member.State is not MemberState.Left).Select(member => ToJson(member, node, user))),
            ["groups"] = ToJsonArray(groups.Select(group => ToJson(group.Name, group.Totals, user))),
            ["hotKeys"] = ToJsonArray(groups
                .Where(group => group.IsDeclared)
                .SelectMany(group => group.HotKeys, (group, hot) => (group.Name, hot))
                .OrderByDescending(each => each.hot.ReadsPerSecond).Take(MaxHotKeys)
                .Select(each => ToJson(each.Name, each.hot))),
            ["migration"] = ToJson(report.Migration, user),
        };
    }

    /// <summary>Describes a key with the same names as the <c>explain</c> request of the server's REST API.</summary>
    public static JsonObject ToJson(KeyExplanation key) => new()
    {
        ["slot"] = key.Slot,
        ["owner"] = key.Owner.Name,
        ["fallbackNodes"] = ToJsonArray(key.FallbackNodes.Select(member => (JsonNode)member.Name)),
        ["replicas"] = ToJsonArray(key.Replicas.Select(member => (JsonNode)member.Name)),
        ["nearCacheHolders"] = ToJsonArray(key.LeaseHolders.Select(name => (JsonNode)name)),
        ["found"] = key.IsFound,
        ["hot"] = key.IsHot,
        ["ageMs"] = (long?)key.Age?.TotalMilliseconds,
        ["ttlMs"] = (long?)key.TimeToLive?.TotalMilliseconds,
    };

    /// <summary>
    /// Returns, for each member, how many slots it owns in each range of 128 consecutive slots. The dashboard draws
    /// each range as one spoke of the ring.
    /// </summary>
    private static JsonArray CountSlotsByOwner(PinyonNode node) =>
        ToJsonArray(node.Reports.CountAssignedSlots(SpokeCount).Select(owner => new JsonObject
        {
            ["name"] = owner.Member.Name,
            ["spokes"] = ToJsonArray(owner.Counts.Select(count => (JsonNode)count)),
        }));

    private static JsonObject ToJson(Member member, PinyonNode node, DashboardPermissions user) => new()
    {
        ["name"] = member.Name,
        ["address"] = user.SeesNode ? $"{member.Address}" : "",
        ["state"] = node.Reports.DescribeState(member),
    };

    private static JsonObject ToJson(string name, GroupTotals group, DashboardPermissions user) => new()
    {
        ["name"] = name,
        ["mayRemove"] = user.MayRemove(name),
        ["reads"] = group.Gets,
        ["forwarded"] = group.ForwardedGets,
        ["hits"] = group.Hits,
        ["writes"] = group.Writes,
        ["loads"] = group.Loads,
        ["entries"] = group.Entries,
        ["evicted"] = group.Evictions,
        ["bytes"] = group.UsedBytes,
        ["budget"] = group.BudgetBytes,
    };

    private static JsonObject ToJson(string group, HotKeyReport hot) => new()
    {
        ["group"] = group,
        ["key"] = Encoding.UTF8.GetString(hot.Key),
        ["isExact"] = !hot.IsTruncated && Utf8.IsValid(hot.Key),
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
