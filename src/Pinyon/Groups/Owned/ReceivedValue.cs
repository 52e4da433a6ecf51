using Pinyon.Peers;
using Pinyon.Store;

namespace Pinyon.Groups.Owned;

/// <summary>
/// The result of receiving the large value of a write request into the store. Disposing it releases the reserved space.
/// </summary>
/// <param name="Request">The write request.</param>
/// <param name="Refusal">The result to return if the value was rejected, or null if the value was received.</param>
internal sealed record ReceivedValue(PeerRequest Request, PeerResult? Refusal = null) : IDisposable
{
    /// <summary>
    /// The received value as an uncommitted entry in the store, or null if no value was received into the store.
    /// </summary>
    public EntryDraft? Draft { get; init; }

    /// <summary>The callback that releases the uncommitted entry on disposal.</summary>
    public Action<EntryDraft>? End { get; init; }

    public void Dispose()
    {
        if (Draft is not null) End?.Invoke(Draft);
    }
}
