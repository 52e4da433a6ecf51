using System.Collections.ObjectModel;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using Pinyon.Analysis;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.Reports;

namespace Pinyon.AspNetCore.Dashboard;

/// <summary>
/// Builds the JSON objects that describe the cluster, a node and a key. They never contain cached values.
/// </summary>
internal static class DashboardReports
{
    private const int SpokeCount = 128;
    private const int MaxHotKeys = 6;
    private const int MaxNotices = 12;

    public static JsonObject ToJson(PinyonNode node, string? knownRingChecksum, DashboardPermissions user)
    {
        string ring = $"{node.RingChecksum:x16}";
        MemberReport report = node.Api.Reports.CreateLocalReport();
        GroupReport[] groups = [.. report.Groups.Where(group => user.SeesGroup(group.Name))];
        return new JsonObject
        {
            ["name"] = node.Self.Name,
            ["isClient"] = node.Api.IsClient,
            ["ring"] = ring,
            ["owners"] = ring == knownRingChecksum ? null : CountSlotsByOwner(node),
            ["members"] = ToJsonArray(node.Api.Membership.Current.Members
                .Where(member => member.State is not MemberState.Left && IsMember(member, node))
                .Select(member => ToJson(member, node, user))),
            ["lost"] = ToJsonArray(
                (report.LostAddresses ?? ReadOnlyDictionary<string, string>.Empty)
                .Select(lost => DescribeLost(lost.Key, lost.Value, user))),
            ["awaitedSize"] = report.AwaitedClusterSize,
            ["groups"] = ToJsonArray(groups.Select(group => ToJson(group.Name, group.Totals))),
            ["lookupGroups"] = ListLookupGroups(node.Api.Groups.Names, user),
            ["migration"] = ToJson(report.Migration, user),
        };
    }

    /// <summary>Returns the analysis, with the lost members, the members' groups and the hottest keys.</summary>
    public static JsonNode ToJson(AnalysisReport analysis, ClusterReport cluster, DashboardPermissions user)
    {
        JsonNode json = JsonSerializer.SerializeToNode(analysis, AnalysisJsonContext.Default.AnalysisReport)!;
        json["seesNodes"] = user.SeesNode;
        json["lost"] =
            ToJsonArray(cluster.LostMembers.Select(name => DescribeLost(name, cluster.FindLostAddress(name), user)));
        json["lookupGroups"] = ListLookupGroups(
            cluster.Members.SelectMany(member => member.Report?.Groups ?? []).Select(group => group.Name), user);
        json["hotKeys"] = ToJsonArray(analysis.Groups
            .SelectMany(group => cluster.Summarize(group.Name).HotKeys, (group, hot) => (group.Name, hot))
            .OrderByDescending(each => each.hot.ReadsPerSecond).Take(MaxHotKeys)
            .Select(each => ToJson(each.Name, each.hot)));
        return json;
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
        ["stale"] = key.IsStale,
        ["servedStale"] = key.IsServedStale,
        ["hot"] = key.IsHot,
        ["ageMs"] = (long?)key.Age?.TotalMilliseconds,
        ["ttlMs"] = (long?)key.TimeToLive?.TotalMilliseconds,
        ["cachedAsNotFound"] = key.IsCachedAsNotFound,
        ["missCause"] = key.MissCause is { } cause ? SnakeCase<MissCause>.Of(cause) : null,
        ["missingForMs"] = (long?)key.MissingFor?.TotalMilliseconds,
        ["type"] = key.Type,
        ["length"] = key.Length,
        ["tags"] = ToJsonArray(key.Tags.Select(tag => (JsonNode)tag)),
    };

    /// <summary>Returns the most frequent notices of dependency tracking.</summary>
    public static JsonArray ToJson(IEnumerable<KeyValuePair<DependencyNotice, long>> counts) => ToJsonArray(counts
        .OrderByDescending(each => each.Value).Take(MaxNotices)
        .Select(each => new JsonObject
        {
            ["effect"] = SnakeCase<NoticeEffect>.Of(each.Key.Effect),
            ["table"] = each.Key.Table,
            ["message"] = each.Key.Message,
            ["count"] = each.Value,
        }));

    /// <summary>Returns the reasons for which entries have short lives, each with its database and tables.</summary>
    public static JsonArray ListShortLives(IEnumerable<(string Database, DependencyNotice Notice)> all) =>
        ToJsonArray(all.GroupBy(each => (each.Database, each.Notice.Message), each => each.Notice.Table)
            .Select(reason => new JsonObject
            {
                ["database"] = reason.Key.Database,
                ["tables"] = string.Join(", ", reason.Order(StringComparer.Ordinal)),
                ["message"] = reason.Key.Message,
            }));

    /// <summary>Returns those of the given groups in which the user may look up keys.</summary>
    private static JsonArray ListLookupGroups(IEnumerable<string> names, DashboardPermissions user) => ToJsonArray(names
        .Distinct(StringComparer.Ordinal)
        .Where(user.SeesGroup)
        .Select(name => new JsonObject { ["name"] = name, ["mayRemove"] = user.MayRemove(name) }));

    // A client lists itself in its own view of the cluster, although it is not a member.
    private static bool IsMember(Member member, PinyonNode node) => !node.Api.IsClient || member.Name != node.Self.Name;

    /// <summary>
    /// Returns, for each member, how many slots it owns in each range of 128 consecutive slots. The dashboard draws
    /// each range as one spoke of the ring.
    /// </summary>
    private static JsonArray CountSlotsByOwner(PinyonNode node) => ToJsonArray(node.Api.Reports
        .CountAssignedSlots(SpokeCount)
        .Where(owner => IsMember(owner.Member, node))
        .Select(owner => new JsonObject
        {
            ["name"] = owner.Member.Name,
            ["spokes"] = ToJsonArray(owner.Counts.Select(count => (JsonNode)count)),
        }));

    private static JsonObject ToJson(Member member, PinyonNode node, DashboardPermissions user) => new()
    {
        ["name"] = member.Name,
        ["address"] = user.SeesNode ? $"{member.Address}" : "",
        ["state"] = node.Api.Reports.DescribeState(member),
    };

    private static JsonObject DescribeLost(string name, string? address, DashboardPermissions user) => new()
    {
        ["name"] = name,
        ["address"] = user.SeesNode ? address ?? "" : "",
        ["state"] = "lost",
    };

    private static JsonObject ToJson(string name, GroupTotals group) => new()
    {
        ["name"] = name,
        ["reads"] = group.Gets,
        ["writes"] = group.Writes,
        ["loads"] = group.Loads,
        ["failed"] = group.Failures,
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
