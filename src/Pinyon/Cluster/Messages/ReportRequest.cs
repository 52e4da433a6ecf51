namespace Pinyon.Messages;

/// <summary>The parameters of <see cref="PeerOperation.GetReport"/>.</summary>
internal sealed record ReportRequest(ReportKind Kind) : PeerDetail;

/// <summary>What a report includes beyond the state of its node. The numbers are part of the wire format.</summary>
internal enum ReportKind : byte
{
    Plain,

    /// <summary>The receiver pings all other members, and includes the group settings.</summary>
    Diagnosis,

    /// <summary>The receiver includes its observations of keys and requests.</summary>
    Analysis,

    /// <summary>The receiver also asks the clients that are connected to it, and adds their observations.</summary>
    AnalysisWithClients,
}
