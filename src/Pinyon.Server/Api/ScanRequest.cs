using Pinyon.Scans;

namespace Pinyon.Server.Api;

/// <summary>The validated arguments for one page of a scan.</summary>
/// <param name="Cursor">The position at which the page starts.</param>
/// <param name="Count">The approximate number of entries to examine.</param>
/// <param name="Pattern">The pattern that returned keys must match.</param>
internal readonly record struct ScanRequest(ScanCursor Cursor, int Count, KeyPattern Pattern);
