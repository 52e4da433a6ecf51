using Pinyon.Entries;
using Pinyon.Entries.LargeValues;
using Pinyon.Messages;
using Pinyon.Replication;
using Pinyon.Store;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Operations;

/// <summary>
/// Receives the large value of a write request into the store before the write starts, so that a slow sender blocks no
/// other operation.
/// </summary>
/// <param name="largeValueWriter">Receives large values into the store.</param>
/// <param name="mutator">Computes the times at which a value is reloaded.</param>
/// <param name="replicated">Builds the entry prefix for a replicated value.</param>
/// <param name="keyWriter">Decides whether this node may apply the write.</param>
/// <param name="views">The source of the current cluster view.</param>
internal sealed class WriteValueReceiver(
    LargeValueWriter largeValueWriter,
    EntryMutator mutator,
    ReplicaStore replicated,
    KeyWriter keyWriter,
    ViewPublisher views)
{
    /// <summary>
    /// Reads the streamed value of a write request into an uncommitted entry, or returns the reason for rejecting it.
    /// </summary>
    /// <param name="request">A set or replication request with a single item whose value is a stream.</param>
    /// <param name="cancellationToken">Cancels waiting for free space and receiving the value.</param>
    /// <exception cref="IOException">The value was not received completely.</exception>
    public async ValueTask<ReceivedValue> ReceiveAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        PeerItem item = request.Items[0];
        if (request.Operation.IsForOwner() && keyWriter.FindRefusal(views.Current, request, item) is { } refused)
        {
            return new ReceivedValue(request, refused); // Redirect the write before reading any of the value.
        }

        // For a replicated value, fail immediately instead of waiting for free store memory. The sending owner holds
        // some of its own limited memory while it sends, so two owners that wait for each other could deadlock (see
        // ReplicationSender).
        TimeSpan timeout = request.Operation is PeerOperation.Replicate ? TimeSpan.Zero : request.BudgetTimeout;
        ReloadTimes? reload = mutator.GetReloadTimes(request.Operation, item, item.TimeToLive);
        byte[] prefix = CreatePrefixBytes(request.Operation, item, reload);
        bool isUnevictableCopy = request.Operation is PeerOperation.Replicate && replicated.IsUnevictable(item);
        (UncommittedEntry? uncommitted, BeginWriteStatus status) = await largeValueWriter.ReceiveAsync(
            item.Key, prefix, item.Stream!, isUnevictableCopy, timeout, cancellationToken);
        if (uncommitted is not null)
        {
            request = request.PostponeDeadline(item.Stream!.FlowControlDelay);
            return new ReceivedValue(request) { Value = new(uncommitted, prefix.Length, reload, largeValueWriter) };
        }

        if (status is BeginWriteStatus.Busy) return new ReceivedValue(request, new PeerResult(PeerStatus.Busy));
        PeerStatus reason = status is BeginWriteStatus.OutOfMemory ? PeerStatus.OutOfMemory : PeerStatus.TooLarge;
        bool isCopy = request.Operation is PeerOperation.Replicate;
        return new ReceivedValue(request, isCopy ? replicated.Reject(item, reason) : new PeerResult(reason));
    }

    /// <summary>Reserves the entry for a local caller's set, or returns null if store memory is scarce.</summary>
    /// <param name="item">The key and the metadata.</param>
    /// <param name="length">The length of the value, which the caller writes into the entry.</param>
    public UncommittedValue? TryReserve(in PeerItem item, int length)
    {
        ReloadTimes? reload = mutator.GetReloadTimes(PeerOperation.Set, item, item.TimeToLive);
        byte[] prefix = CreatePrefixBytes(PeerOperation.Set, item, reload);
        if (largeValueWriter.TryReserveSpare(item.Key, prefix.Length + length) is not { } entry) return null;
        entry.Append(prefix);
        return new UncommittedValue(entry, prefix.Length, reload, largeValueWriter);
    }

    private byte[] CreatePrefixBytes(PeerOperation operation, in PeerItem item, ReloadTimes? reload)
    {
        EntryPrefix prefix = operation is PeerOperation.Replicate
            ? replicated.CreatePrefix(item)
            : EntryMutator.CreatePrefix(item, reload);
        return prefix.IsNeeded ? prefix.Encode([]) : [];
    }
}

/// <summary>
/// The result of receiving the large value of a write request into the store. Disposing it releases the reserved space.
/// </summary>
/// <param name="Request">The write request.</param>
/// <param name="Rejection">The result to return if the value was rejected, or null if the value was received.</param>
internal sealed record ReceivedValue(PeerRequest Request, PeerResult? Rejection = null) : IDisposable
{
    /// <summary>The received value, or null if it was rejected.</summary>
    public UncommittedValue? Value { get; init; }

    public void Dispose() => Value?.Dispose();
}
