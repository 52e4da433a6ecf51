using System.Runtime.InteropServices;

namespace Pinyon.Store;

/// <summary>The outcome of a write, a removal or an expiration change, with the key's version afterwards.</summary>
/// <param name="Status">The outcome of the operation.</param>
/// <param name="CurrentVersion">
/// The new version if the operation stored something, the existing version if nothing changed, or 0 if the key has no
/// entry. If an earlier removal causes <see cref="Condition.IfNewer"/> to fail, this is the version of the key's
/// tombstone or tombstone watermark.
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct WriteResult(WriteStatus Status, ulong CurrentVersion);
