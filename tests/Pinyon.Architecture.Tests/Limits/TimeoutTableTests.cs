using System.Reflection;
using System.Text.RegularExpressions;

namespace Pinyon.Architecture.Tests.Limits;

/// <summary>Verifies that the table of timeouts on the peer protocol page is current and complete.</summary>
public sealed partial class TimeoutTableTests
{
    private const BindingFlags Static = BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic;

    /// <summary>The namespaces, with their children, whose durations the table must list.</summary>
    private static readonly string[] Namespaces =
    [
        "Pinyon.FrontEnds", "Pinyon.Groups", "Pinyon.Invalidation", "Pinyon.KeyEvents", "Pinyon.Ordering",
        "Pinyon.Loading", "Pinyon.Membership", "Pinyon.Messages", "Pinyon.Migration", "Pinyon.NearCaching",
        "Pinyon.Operations", "Pinyon.Peering", "Pinyon.Primitives", "Pinyon.PubSub", "Pinyon.Replication",
        "Pinyon.ReadLeases", "Pinyon.Reports", "Pinyon.Requests", "Pinyon.Scans", "Pinyon.Transactions", "Pinyon.Views",
    ];

    /// <summary>The types and durations in those namespaces that the table omits.</summary>
    private static readonly string[] Omitted =
    [
        // Timers within one node.
        "FileReloader`1", "GossipParameters.IdleTickInterval", "GossipParameters.TickInterval",
        "HotKeyTracker", "MemoryBudget.CheckInterval", "PeerListener.IdlePollInterval", "PeerListener.OverloadPause",
        "PeerListener.PollInterval", "PeerSynchronizer.LogInterval", "PendingRequests",
        "UnstoredCopyCounter", "ViewPublisher", "BatchScheduler", "ByteRateLimiter", "FullGroupMonitor",
        "LoadLimiter", "NodeHealth", "OriginHealth", "OversizedSlotDetector", "UnixClock", "WatermarkPruner",
        "StuckThreadMonitor", "LocalHealth.NormalDelay",

        // Timers of Redis's cluster mode, which the page of limits lists.
        "RedisClusterDirectory", "ClusterPortLookup",

        // The ranges of timers and numbers.
        "ItemMapper.MaxMilliseconds", "MemoryBudget.MaxTimeout", "ReadHandler.MaxLoadWait",

        // Copies of a listed constant in another unit.
        "GossipMembership.JoinTimeout", "LoadLeaseRequester.MaxDuration", "ReplicationSender.TombstoneLifetime",
    ];

    private static string PagePath => Path.Combine(SourceTree.Current.Root, "docs/internals/peer-protocol.md");

    [Fact]
    public void Every_documented_timeout_matches_its_value_in_the_code()
    {
        string current = Row().Replace(File.ReadAllText(PagePath), row =>
            $"| `{row.Groups["name"]}` | {LimitValues.FormatDuration(row.Groups["name"].Value)} |");
        if (Environment.GetEnvironmentVariable("PINYON_APPROVE") == "1") File.WriteAllText(PagePath, current);

        current.Split('\n').Except(File.ReadAllLines(PagePath).Append(""))
            .Select(row => $"run this test with PINYON_APPROVE=1 in the environment to update: {row}")
            .ShouldBeNone();
    }

    [Fact]
    public void Every_protocol_duration_in_the_code_is_listed_in_the_table()
    {
        IEnumerable<string> listed = Row().Matches(File.ReadAllText(PagePath)).Select(row => row.Groups["name"].Value);
        string[] durations =
        [
            .. from type in LimitValues.AllTypes
               where IsCovered(type)
               from field in type.GetFields(Static)
               where IsDuration(field)
               select $"{type.Name}.{field.Name}",
        ];

        durations.ShouldContain("PeerTransport.KeepAlive");
        durations.ShouldContain("ReadLeaseTimes.Duration");
        durations.Except(listed).Except(Omitted)
            .Select(name => $"list {name} in docs/internals/peer-protocol.md, or omit it in this test")
            .ShouldBeNone();
    }

    private static bool IsCovered(Type type) => !Omitted.Contains(type.Name)
        && Namespaces.Any(parent => $"{type.Namespace}.".StartsWith($"{parent}.", StringComparison.Ordinal));

    // A number of milliseconds can be recognized only by its name.
    private static bool IsDuration(FieldInfo field) => field.FieldType == typeof(TimeSpan)
        || (field.FieldType == typeof(long) && field.IsLiteral && DurationName().IsMatch(field.Name));

    [GeneratedRegex(
        @"^\| `(?<name>\w+\.\w+)` \| [^|]+ \|", RegexOptions.ExplicitCapture | RegexOptions.Multiline, 60_000)]
    private static partial Regex Row();

    [GeneratedRegex(
        "(Cooldown|Delay|Duration|Interval|Lifetime|Milliseconds|Period|Retention|Time|Timeout)$",
        RegexOptions.ExplicitCapture,
        1000)]
    private static partial Regex DurationName();
}
