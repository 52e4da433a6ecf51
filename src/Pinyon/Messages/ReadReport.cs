using Pinyon.Store;

namespace Pinyon.Messages;

/// <summary>Describes the recent reads of one entry in <see cref="PeerOperation.ReportReads"/>.</summary>
/// <param name="Version">The version of the entry that was read.</param>
/// <param name="Frequency">How often the entry was accessed at the sender.</param>
/// <param name="IdleRemaining">The milliseconds left of the entry's time to idle, or zero if it has none.</param>
internal sealed record ReadReport(ulong Version, AccessFrequency Frequency, long IdleRemaining) : PeerDetail;
