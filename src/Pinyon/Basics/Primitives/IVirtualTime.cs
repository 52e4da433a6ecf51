namespace Pinyon.Primitives;

/// <summary>
/// Marks a <see cref="TimeProvider"/> that simulates the whole passage of time, so that a node also runs its timers,
/// timeouts and leases on it. Any other time provider controls only expiration (see <see cref="ApplicationClock"/>).
/// </summary>
internal interface IVirtualTime;
