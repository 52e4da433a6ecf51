namespace Pinyon.Scheduling;

/// <summary>
/// A synchronization context on which Pinyon's code may continue. Unless a derived class overrides
/// <see cref="SynchronizationContext.Post"/>, continuations run on the thread pool.
/// </summary>
internal class PinyonContext : SynchronizationContext;
