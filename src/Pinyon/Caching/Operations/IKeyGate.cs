using Pinyon.Entries;
using Pinyon.Messages;

namespace Pinyon.Operations;

/// <summary>
/// Keeps the reads and writes of single keys away from the keys that an atomic operation holds while it waits. This is
/// a hook for the layer of atomic operations. Without such operations, the gate is always open.
/// </summary>
internal interface IKeyGate
{
    /// <summary>Whether no key is held, so that nothing is blocked.</summary>
    bool IsEmpty { get; }

    /// <summary>Returns whether a read of a key must wait, because the stored value may have been replaced.</summary>
    bool BlocksRead(ulong keyHash);

    /// <summary>
    /// Returns whether a write of a key must wait. Call this method under the key's lock in the
    /// <see cref="KeyLockTable"/>, so that no new holder reads the key before the write is applied.
    /// </summary>
    bool BlocksWrite(ulong keyHash);

    /// <summary>Returns the time until which the items of a request wait at the gate.</summary>
    Deadline CreateDeadline(in PeerHeader header);

    /// <summary>
    /// Runs an item that was blocked, between two holders of its keys. Merely retrying would starve, because a busy key
    /// passes from one holder to the next.
    /// </summary>
    /// <returns>
    /// The result of <paramref name="run"/>, or <see cref="PeerStatus.Locked"/> after the deadline or once
    /// <paramref name="mustStop"/> has returned true.
    /// </returns>
    ValueTask<PeerResult> RunInTurnAsync(
        PeerItem item, Deadline deadline, Func<PeerResult> run, Func<bool>? mustStop = null);
}
