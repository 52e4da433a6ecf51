using System.ComponentModel;

namespace Pinyon.Analysis;

// The REST API and the dashboard send these types, and the pinyon command compiles this file too.

/// <summary>Explains the recent behavior of a whole cluster.</summary>
internal sealed record AnalysisReport
{
    [Description("The time that the counts of requests cover: the current and the previous minute.")]
    public required long WindowSeconds { get; init; }

    [Description("How far back all members remember removals. An older removal counts as no record.")]
    public required long HistorySeconds { get; init; }

    [Description("The number of members that the report includes.")]
    public required int Members { get; init; }

    [Description("The members that did not reply, so that the report omits them.")]
    public required IReadOnlyList<string> MissingMembers { get; init; }

    [Description("The number of .NET clients whose L1 hits and latencies the report includes.")]
    public required int DotnetClients { get; init; }

    [Description("The number of connected .NET clients that did not reply.")]
    public required int MissingDotnetClients { get; init; }

    [Description("The problems, the most important first.")]
    public required IReadOnlyList<AnalysisFinding> Findings { get; init; }

    [Description("The reads and loads of all groups in the report.")]
    public required TrafficSummary Traffic { get; init; }

    [Description("The latency of requests that waited for a member or a loader. Absent if none did.")]
    public Latency? RequestLatency { get; init; }

    [Description("The latency of loaders and factories. Absent if none succeeded.")]
    public Latency? LoadLatency { get; init; }

    [Description("The groups that have entries or recent requests, the most frequently read first.")]
    public required IReadOnlyList<GroupAnalysis> Groups { get; init; }

    [Description("The clients with the most requests. Empty for a token that is limited to groups.")]
    public required IReadOnlyList<ClientLoad> Clients { get; init; }
}

/// <summary>A problem, and what to do about it.</summary>
internal sealed record AnalysisFinding
{
    [Description("The kind of problem, such as stale_values, mismatched_keys or slow_member.")]
    public required string Code { get; init; }

    [Description("The affected group. Absent for a problem of members.")]
    public string? Group { get; init; }

    [Description("The affected key pattern, key or member, if there is just one.")]
    public string? Subject { get; init; }

    [Description("What was observed.")]
    public required string Message { get; init; }

    [Description("What to do about it.")]
    public required string NextStep { get; init; }

    [Description("Whether the problem makes requests fail.")]
    public bool Severe { get; init; }
}

/// <summary>The reads and loads of some keys.</summary>
internal sealed record TrafficSummary
{
    [Description("The number of keys that were read.")]
    public required long Reads { get; init; }

    [Description("The reads that an owner, a near cache or an L1 cache served, including cached not-founds.")]
    public required long Hits { get; init; }

    [Description("The reads that found no entry, by cause.")]
    public required MissCounts Misses { get; init; }

    [Description("The reads that failed without reaching an owner, for example on a node that is cut off.")]
    public long FailedReads { get; init; }

    [Description("The further reads that failed, because a load failed, or a load or an owner was busy or too slow.")]
    public long FailedMisses { get; init; }

    [Description("The number of keys for which a loader or factory succeeded.")]
    public required long Loads { get; init; }

    [Description("The number of keys for which a loader failed or timed out.")]
    public long FailedLoads { get; init; }

    [Description("The hits that spared a loader or a factory.")]
    public required long AvoidedLoads { get; init; }

    [Description("An estimate of the time that the avoided loads would have taken. Absent if it is unknown.")]
    public double? SavedLoadMs { get; init; }

    [Description("Whether the counts are extrapolated from a sample.")]
    public required bool Estimated { get; init; }
}

/// <summary>Misses by their cause.</summary>
internal sealed record MissCounts
{
    [Description("Misses of a key that had expired.")]
    public required long Expired { get; init; }

    [Description("Misses of a key that was evicted.")]
    public required long Evicted { get; init; }

    [Description("Misses of a key that was deleted.")]
    public required long Deleted { get; init; }

    [Description("Misses of a key that was removed by a tag, by a prefix or by clearing its group.")]
    public required long Invalidated { get; init; }

    [Description("Misses of a key that was dropped after an outage, because a delete could not be ruled out.")]
    public long Dropped { get; init; }

    [Description("Misses of a key whose owner failed in the last ten minutes, even if it is back, and left no copy.")]
    public long OwnerChanged { get; init; }

    [Description("Misses of a key of which its owner knows no removal within historySeconds.")]
    public required long NoRecord { get; init; }
}

/// <summary>The distribution of some durations.</summary>
internal sealed record Latency
{
    [Description("The number of durations.")]
    public required long Count { get; init; }

    [Description("The median, within 9 %.")]
    public required double P50Ms { get; init; }

    [Description("The 99th percentile, within 9 %.")]
    public required double P99Ms { get; init; }
}

/// <summary>Explains one group.</summary>
internal sealed record GroupAnalysis
{
    [Description("The name of the group.")]
    public required string Name { get; init; }

    [Description("The reads and loads of the group.")]
    public required TrafficSummary Traffic { get; init; }

    [Description("Further figures of the group's loads. Absent if it had neither loads nor stale answers.")]
    public OriginAnalysis? Origin { get; init; }

    [Description("Whether the entries and bytes of the patterns are extrapolated from a sample.")]
    public required bool MemoryEstimated { get; init; }

    [Description("How much of the group largestKeys covers. The scan continues in the background.")]
    public required int ScannedPercent { get; init; }

    [Description("Whether any node audits the group for stale values.")]
    public required bool Audited { get; init; }

    [Description("The most important key patterns. The pattern * comes last, and has all other keys.")]
    public required IReadOnlyList<PatternAnalysis> Patterns { get; init; }

    [Description("The most frequently missed keys.")]
    public required IReadOnlyList<MissedKey> MissedKeys { get; init; }

    [Description("The keys with the largest entries.")]
    public required IReadOnlyList<LargeKey> LargestKeys { get; init; }
}

/// <summary>The recent answers of one group's origin.</summary>
internal sealed record OriginAnalysis
{
    [Description("The origin of a server's group. Absent for a token that is limited to groups.")]
    public string? Name { get; init; }

    [Description("The loads in which the origin confirmed the cached value.")]
    public required long NotModified { get; init; }

    [Description("The loads of keys that the origin does not have.")]
    public required long NotFound { get; init; }

    [Description("The size of the values that loaders have returned to the keys' owners.")]
    public required long Bytes { get; init; }

    [Description("The misses that were answered with an expired value.")]
    public required long StaleAnswers { get; init; }

    [Description("The latency of the successful loads. Absent if there were none.")]
    public Latency? Latency { get; init; }
}

/// <summary>Explains the keys of one pattern.</summary>
internal sealed record PatternAnalysis
{
    [Description("A glob, such as product:*.")]
    public required string Pattern { get; init; }

    [Description("The number of entries, without replicas.")]
    public required long Entries { get; init; }

    [Description("The approximate memory of the entries and their replicas, without near caches and L1.")]
    public required long Bytes { get; init; }

    [Description("An estimate of the share of entries without a hit, 0 to 1. Absent for few entries.")]
    public double? NeverReadRatio { get; init; }

    [Description("The reads and loads of the keys.")]
    public required TrafficSummary Traffic { get; init; }

    [Description("The average time to load a key. Absent if it is unknown.")]
    public double? LoadMs { get; init; }

    [Description("The number of hits that were compared with the origin.")]
    public required long Audits { get; init; }

    [Description("The number of audits that found a stale value.")]
    public required long StaleAudits { get; init; }
}

/// <summary>A key that misses frequently.</summary>
internal sealed record MissedKey
{
    [Description("The key, with unprintable bytes escaped. Beyond 128 bytes, a hash replaces its middle.")]
    public required string Key { get; init; }

    [Description("The number of misses. Some early ones may not be included.")]
    public required long Misses { get; init; }

    [Description("One of expired, evicted, deleted, invalidated, dropped, owner_changed and no_record.")]
    public required string Cause { get; init; }

    [Description("The key kept missing for at least this long without being stored.")]
    public required long AbsentSeconds { get; init; }
}

/// <summary>A key with a large entry.</summary>
internal sealed record LargeKey
{
    [Description("The key, with unprintable bytes escaped. Beyond 128 bytes, a hash replaces its middle.")]
    public required string Key { get; init; }

    [Description("The size of the key, the value and the tags.")]
    public required long Bytes { get; init; }
}

/// <summary>The requests of one client.</summary>
internal sealed record ClientLoad
{
    [Description("The client's token name, its own name or its address. The name * has all other clients.")]
    public required string Name { get; init; }

    [Description("One of http, grpc, redis and dotnet.")]
    public required string Protocol { get; init; }

    [Description("The number of requests within windowSeconds.")]
    public required long Requests { get; init; }

    [Description("The bytes that members received from the client.")]
    public required long BytesReceived { get; init; }

    [Description("The bytes that members sent to the client.")]
    public required long BytesSent { get; init; }
}
