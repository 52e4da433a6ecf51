using System.Runtime.InteropServices;

namespace Pinyon.TestKit.Histories;

/// <summary>
/// A point in a history. The checkers use only <see cref="Order"/>; the time is for display and for expiration checks.
/// </summary>
/// <param name="Order">
/// A sequence number that is unique in the history and increases in real time, across all clients.
/// </param>
/// <param name="Time">The time since the history started.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Moment(long Order, TimeSpan Time);
