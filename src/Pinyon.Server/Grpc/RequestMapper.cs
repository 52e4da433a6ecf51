using Google.Protobuf;
using Google.Protobuf.WellKnownTypes;
using Pinyon.Server.Api;
using Pinyon.Server.Files;
using Pinyon.V1;

namespace Pinyon.Server.Grpc;

/// <summary>
/// Converts the fields of gRPC requests to the arguments of <see cref="ServedGroup"/>. Every method throws an
/// <see cref="ApiException"/> for an invalid field.
/// </summary>
internal static class RequestMapper
{
    private const int NanosecondsPerMillisecond = 1_000_000;

    public static CacheKey ToKey(ByteString key) => ApiArguments.Key(key.Memory);

    public static CacheKey[] ToKeys(IReadOnlyList<ByteString> keys) => ApiArguments.Items("keys", keys, ToKey);

    public static CacheValue ToValue(ReadOnlyMemory<byte> bytes, EntryOptions? options) => ApiArguments.Value(
        bytes,
        options?.ContentType,
        ToTimeSpan("ttl", options?.Ttl),
        ToTimeSpan("idle", options?.Idle),
        options is { Tags.Count: > 0 } ? options.Tags : null);

    public static WriteCondition ToCondition(Condition? condition) => condition switch
    {
        null => WriteCondition.Always,
        { Absent: true } => WriteCondition.IfAbsent,
        { HasVersion: true } => ToCondition(condition.Version),
        { HasLeaseToken: true } => WriteCondition.IfLeased(ApiArguments.Lease(condition.LeaseToken)),
        _ => throw ApiException.Invalid("The condition is empty. Set absent to true, version or lease_token."),
    };

    public static WriteCondition ToCondition(ulong version) => ApiArguments.Condition(ifAbsent: false, version);

    public static BatchWrite ToWrite(BatchSetRequest.Types.Item item) => item.Condition is { HasLeaseToken: true }
        ? throw ApiException.Invalid("A batch cannot use a lease token. Store the value with Set.")
        : new BatchWrite(ToKey(item.Key), ToValue(item.Value.Memory, item.Options), ToCondition(item.Condition));

    public static ExpirationChange ToExpirationChange(UpdateExpirationRequest request) => new()
    {
        TimeToLive = request.RemoveTtl ? ExpirationChange.Never : ToTimeSpan("ttl", request.Ttl),
        TimeToIdle = request.RemoveIdle ? ExpirationChange.Never : ToTimeSpan("idle", request.Idle),
    };

    /// <summary>Converts the fields that the two kinds of scan share. An empty text means that it is not set.</summary>
    public static ScanRequest ToScan(string pageToken, int pageSize, string prefix, string match) =>
        pageSize is < 0 or > ApiArguments.MaxScanCount
            ? throw ApiException.Invalid($"page_size must be from 0 to {ApiArguments.MaxScanCount}.")
            : ApiArguments.Scan(
                pageToken, pageSize == 0 ? null : pageSize, prefix is "" ? null : prefix, match is "" ? null : match);

    /// <summary>Converts the range of a download, whose offset counts from the end if it is negative.</summary>
    public static ByteRange ToRange(DownloadRequest request) => new(
        Math.Abs(Math.Max(request.Offset, -long.MaxValue)),
        IsFromEnd: request.Offset < 0,
        MaxLength: request.Limit == 0 ? long.MaxValue : request.Limit);

    /// <summary>Converts an optional duration of at least 1 ms, and rounds it down to whole milliseconds.</summary>
    public static TimeSpan? ToTimeSpan(string name, Duration? duration)
    {
        if (duration is null) return null;

        bool isValid = duration.Seconds is >= 0 and <= Duration.MaxSeconds
            && duration.Nanos is >= 0 and < Duration.NanosecondsPerSecond;
        long milliseconds = isValid ? (duration.Seconds * 1_000) + (duration.Nanos / NanosecondsPerMillisecond) : 0;
        return milliseconds > 0
            ? TimeSpan.FromMilliseconds(milliseconds)
            : throw ApiException.Invalid($"{name} must be from 1 ms to 10,000 years. Leave it unset for the default.");
    }
}
