using Pinyon.Messages;
using Pinyon.Values;

namespace Pinyon.Operations;

/// <summary>
/// Executes the items of a group's requests that call code instead of reading or writing one key. This is a hook for
/// the layer of atomic operations; gets and writes of strings never use it.
/// </summary>
internal interface IAtomicExecutor
{
    /// <summary>Starts a request that is not executed item by item. Returns false for any other request.</summary>
    bool TryExecute(PeerRequest request, long maxReplyBytes, out ValueTask<PeerResult[]> results);

    /// <summary>Answers a <see cref="PeerOperation.ControlTransaction"/>.</summary>
    ValueTask<OperationResults> ControlAsync(PeerRequest request);

    /// <summary>Estimates the length of a request's results.</summary>
    long EstimateReplyBytes(PeerRequest request);

    /// <summary>Runs a read-only item inline, or redirects it if this node does not serve its keys.</summary>
    /// <returns><see cref="PeerStatus.TookTooLong"/> if the item needs <see cref="RunOnWorkerAsync"/>.</returns>
    PeerResult Read(PeerRequest request, in PeerItem item);

    /// <summary>Runs a read-only item on the empty store of a node that has not joined its cluster.</summary>
    PeerResult ReadBeforeJoin(in PeerItem item);

    /// <summary>Runs an item that may write inline. It is reported as locked if it lacks a needed sequence.</summary>
    /// <inheritdoc cref="Read" path="/returns"/>
    PeerResult Write(PeerRequest request, in PeerItem item, WriteSequence? sequence);

    /// <summary>Runs an item that is too long to run inline. A read-only item has no sequence.</summary>
    ValueTask<PeerResult> RunOnWorkerAsync(
        PeerRequest request, PeerItem item, WriteSequence? sequence, Deadline deadline, CancellationToken token);

    /// <summary>Reports that a caller has set a value whose type is not <see cref="EntryType.String"/>.</summary>
    void OnImported(in PeerItem item);

    /// <summary>Ends the open operations, and delays new ones until <see cref="EndClear"/>.</summary>
    Task BeginClearAsync(ulong id);

    void EndClear(ulong id);

    /// <summary>Aborts the transactions of a member that has exited, unless their commit has started here.</summary>
    void AbortTransactionsOf(string member);

    /// <summary>Runs the periodic maintenance.</summary>
    void Tick();
}
