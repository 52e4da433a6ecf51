namespace Pinyon.Messages;

/// <summary>The parameters of <see cref="PeerOperation.GetReport"/>.</summary>
/// <param name="Diagnoses">Whether the receiver pings all other members, and includes the group settings.</param>
internal sealed record ReportRequest(bool Diagnoses) : PeerDetail;
