using Google.Protobuf;
using Google.Protobuf.WellKnownTypes;
using Pinyon.Reports;
using Pinyon.Scans;
using Pinyon.Server.Api;
using Pinyon.V1;

namespace Pinyon.Server.Grpc;

/// <summary>Converts the results of cache operations to gRPC messages. Keys and values are not copied.</summary>
internal static class ResponseMapper
{
    public static ByteString ToBytes(ReadOnlyMemory<byte> bytes) => UnsafeByteOperations.UnsafeWrap(bytes);

    public static Entry ToEntry(in CacheEntry entry) => new()
    {
        Value = ToBytes(entry.Bytes),
        Length = entry.Length,
        Version = entry.Version,
        ContentType = ToContentType(entry.ContentType, entry.Flags),
        Ttl = ToDuration(entry.TimeToLive),
        Status = ToStatus(entry.Status),
    };

    /// <summary>Returns the metadata of an entry, without its value.</summary>
    public static Entry ToEntry(CacheEntryStream entry) => new()
    {
        Length = entry.Length,
        Version = entry.Version,
        ContentType = ToContentType(entry.ContentType, entry.Flags),
        Ttl = ToDuration(entry.TimeToLive),
        Status = ToStatus(entry.Status),
    };

    public static ListEntriesResponse.Types.Item ToItem(ExportedEntry entry) => new()
    {
        Key = ToBytes(entry.Key.Bytes),
        Entry = new Entry
        {
            Value = ToBytes(entry.Value),
            Length = entry.Length,
            Version = entry.Version,
            ContentType = ToContentType(entry.ContentType, entry.Flags),
            Ttl = ToDuration(entry.TimeToLive),
        },
        Idle = ToDuration(entry.TimeToIdle),
        Tags = { entry.Tags },
    };

    public static SetResponse ToResponse(SetResult result) =>
        new() { Stored = result.IsStored, Version = result.Version };

    public static KeyError ToKeyError(ApiError error) =>
        new() { Code = error.Code, Message = error.Message, Retryable = error.IsRetryable };

    public static ExplainResponse ToResponse(KeyExplanation key) => new()
    {
        Slot = key.Slot,
        Owner = key.Owner.Name,
        Replicas = { key.Replicas.Select(member => member.Name) },
        FallbackNodes = { key.FallbackNodes.Select(member => member.Name) },
        Found = key.IsFound,
        Stale = key.IsStale,
        ServedStale = key.IsServedStale,
        MissCause = key.MissCause is { } cause ? SnakeCase<MissCause>.Of(cause) : "",
        MissingFor = key.MissingFor?.ToDuration(),
        CachedAsNotFound = key.IsCachedAsNotFound,
        Type = key.Type ?? "",
        Length = key.Length ?? 0,
        Tags = { key.Tags },
        Version = key.Version,
        Age = key.Age?.ToDuration(),
        Ttl = ToDuration(key.TimeToLive),
        Hot = key.IsHot,
        NearCacheHolders = { key.LeaseHolders },
    };

    public static GroupStatus ToGroup(GroupOptions options, GroupSummary? summary) => new()
    {
        Name = options.Name,
        ReplicaCount = options.ReplicaCount,
        HasLoader = options.HasLoader,
        Settings = { GroupReport.DescribeSettings(options).ToDictionary(StringComparer.Ordinal) },
        Statistics = summary is null ? null : ToStatistics(summary),
    };

    public static ClusterMember ToMember(MemberStatus status)
    {
        var member = new ClusterMember
        {
            Name = status.Member.Name,
            Address = status.Member.Address.ToString(),
            Zone = status.Member.Zone,
            Weight = status.Member.Weight,
            State = status.State,
            AssignedSlots = status.AssignedSlots,
        };
        if (status.Report is { } report) member.Report = ToReport(report);
        else member.Error = status.Error ?? "";
        return member;
    }

    private static Entry.Types.Status ToStatus(CacheEntryStatus status) => status switch
    {
        CacheEntryStatus.Hit => Entry.Types.Status.Hit,
        CacheEntryStatus.Loaded => Entry.Types.Status.Loaded,
        CacheEntryStatus.Revalidated => Entry.Types.Status.Revalidated,
        CacheEntryStatus.Stale => Entry.Types.Status.Stale,
        _ => Entry.Types.Status.Uncacheable,
    };

    /// <summary>Converts an expiration time. Limits it to 10,000 years, because clients reject a longer one.</summary>
    private static Duration? ToDuration(TimeSpan? time) =>
        time?.TotalSeconds > Duration.MaxSeconds ? new Duration { Seconds = Duration.MaxSeconds } : time?.ToDuration();

    /// <summary>Returns the stored content type. The compatibility APIs mark JSON with a flag instead.</summary>
    private static string ToContentType(string? stored, uint flags) =>
        stored is null && flags != ServedGroup.JsonFlag ? "" : ServedGroup.GetContentType(stored, flags);

    private static ClusterMember.Types.Report ToReport(MemberReport report)
    {
        var result = new ClusterMember.Types.Report
        {
            Version = report.Version,
            Status = report.Status,
            NotReadyReason = report.NotReadyReason ?? "",
            Problems = { report.Problems.Select(problem => problem.Message) },
            Uptime = TimeSpan.FromMilliseconds(report.UptimeMs).ToDuration(),
            ServedSlots = report.ServedSlots,
            UsedBytes = report.UsedBytes,
            BudgetBytes = report.BudgetBytes,
        };
        if (report.MigrationProgress is { } progress) result.MigrationProgress = progress;
        return result;
    }

    private static GroupStatus.Types.Statistics ToStatistics(GroupSummary summary) => new()
    {
        Reads = summary.Totals.Reads,
        Hits = summary.Totals.Hits,
        Writes = summary.Totals.Writes,
        Loads = summary.Totals.Loads,
        LoadErrors = summary.Totals.LoadErrors,
        Evictions = summary.Totals.Evictions,
        Entries = summary.Totals.Entries,
        UsedBytes = summary.Totals.UsedBytes,
        BudgetBytes = summary.Totals.BudgetBytes,
        HotKeys = { summary.HotKeys.Select(ToHotKey) },
        MissingMembers = { summary.MissingMembers },
    };

    private static GroupStatus.Types.HotKey ToHotKey(HotKeyReport key) =>
        new() { Key = ToBytes(key.Key), Truncated = key.IsTruncated, ReadsPerSecond = key.ReadsPerSecond };
}
