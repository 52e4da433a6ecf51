namespace Pinyon.Messages;

/// <summary>Describes one change in <see cref="PeerOperation.ReportChanges"/>.</summary>
/// <param name="Origin">The <see cref="PeerProcedure.Origin"/> of the write, or zero if it has none.</param>
/// <param name="IsWholeGroup">Whether any key of the group may have changed, and not only the item's key.</param>
internal sealed record ChangeReport(ulong Origin = 0, bool IsWholeGroup = false) : PeerDetail;
