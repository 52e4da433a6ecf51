using System.Runtime.InteropServices;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>The answer of a <see cref="DatabaseMonitor"/> for one table of an old entry.</summary>
/// <param name="Until">The time until which the table allows hits, on the clock by which entries expire.</param>
/// <param name="IsPending">Whether that time has passed, but a reading or report may extend it shortly.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Verdict(long Until, bool IsPending);
