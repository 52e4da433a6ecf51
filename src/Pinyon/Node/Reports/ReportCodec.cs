using System.Text.Json;
using System.Text.Json.Serialization;
using Pinyon.Analysis;
using Pinyon.Messages;

namespace Pinyon.Reports;

/// <summary>Encodes and decodes the messages of <see cref="PeerOperation.GetReport"/>.</summary>
internal static class ReportCodec
{
    /// <summary>The maximum size of an encoded report in bytes. A diagnosis of 1,000 groups fits.</summary>
    public const int MaxReportBytes = 1 << 20;

    /// <summary>A read rate that no key reaches. Rates up to this value can be added without overflow.</summary>
    private const double MaxReadsPerSecond = 1e12;

    /// <summary>Creates the request for a member's report.</summary>
    /// <param name="kind">What the report should include.</param>
    /// <param name="clock">The sender's hybrid logical clock.</param>
    public static PeerRequest CreateRequest(ReportKind kind, ulong clock) => new(
        PeerOperation.GetReport,
        PinyonNodeOptions.DefaultGroup,
        new PeerHeader(RingChecksum: 0, clock, IsRedirected: false, NotAfter: 0),
        [new PeerItem { Detail = new ReportRequest(kind) }]);

    public static byte[] Encode(MemberReport report) =>
        JsonSerializer.SerializeToUtf8Bytes(report, MemberReportJsonContext.Default.MemberReport);

    /// <summary>Decodes and validates a report. Returns null if the report is invalid.</summary>
    public static MemberReport? Decode(ReadOnlySpan<byte> json)
    {
        try
        {
            MemberReport? report = JsonSerializer.Deserialize(json, MemberReportJsonContext.Default.MemberReport);
            return report is not null && IsValid(report) ? report : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Reads and decodes the report in a reply.</summary>
    /// <param name="reply">The reply of a member or client.</param>
    /// <param name="sender">Names the member or client in error messages.</param>
    /// <param name="timeout">Is cancelled when the whole report should have arrived.</param>
    /// <exception cref="IOException">No valid report has arrived within the timeout.</exception>
    public static async Task<MemberReport> ReadAsync(PeerReply reply, string sender, CancellationToken timeout)
    {
        PeerResult result = reply.Results[0];
        if (result.Status is PeerStatus.TooLarge || result.Length > MaxReportBytes)
        {
            throw new IOException($"{sender} has a report of more than {MaxReportBytes >> 20} MB");
        }

        if (result.Status is not PeerStatus.Ok) throw new IOException($"{sender} is too busy to send a report");
        try
        {
            if (reply.IsStreamed) result = await result.ReadToEndAsync(timeout);
            return Decode(result.Value.Span) ?? throw new IOException($"{sender} sent an invalid report");
        }
        catch (OperationCanceledException exception)
        {
            throw new IOException($"{sender} did not send its whole report in time", exception);
        }
    }

    // The serializer rejects null properties, but accepts null elements and infinite numbers.
    private static bool IsValid(MemberReport report) =>
        report is { MigrationProgress: null or (>= 0 and <= 1), ProcessingMs: >= 0 }
        && HasNoNull(report.Problems)
        && HasNoNull(report.Settings.Values)
        && HasNoNull(report.UnreachableMembers)
        && HasNoNull(report.SlowLinks)
        && HasNoNull(report.LostMembers)
        && ClientLoadTable.IsValid(report.ClientLoads ?? [])
        && report.Groups.All(IsValid)
        && (report.Analysis?.Groups ?? []).All(GroupSnapshot.IsValid);

    private static bool IsValid(GroupReport? group) =>
        group is not null
        && HasNoNull(group.Settings?.Values)
        && group.HotKeys.All(key => key is { ReadsPerSecond: >= 0 and <= MaxReadsPerSecond });

    private static bool HasNoNull(IEnumerable<object?>? items) => items?.All(item => item is not null) ?? true;
}

/// <summary>The source-generated JSON serializer context for the reports that members send to each other.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(MemberReport))]
internal sealed partial class MemberReportJsonContext : JsonSerializerContext;
