using Pinyon.Messages;
using Pinyon.Store;

namespace Pinyon.Operations;

/// <summary>
/// The result of receiving the large value of a write request into the store. Disposing it releases the reserved space.
/// </summary>
/// <param name="Request">The write request.</param>
/// <param name="Rejection">The result to return if the value was rejected, or null if the value was received.</param>
internal sealed record ReceivedValue(PeerRequest Request, PeerResult? Rejection = null) : IDisposable
{
    /// <summary>
    /// The received value as an uncommitted entry in the store, or null if no value was received into the store.
    /// </summary>
    public UncommittedEntry? Uncommitted { get; init; }

    /// <summary>The callback that releases the uncommitted entry on disposal.</summary>
    public Action<UncommittedEntry>? Release { get; init; }

    public void Dispose()
    {
        if (Uncommitted is not null) Release?.Invoke(Uncommitted);
    }
}
