using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Requests;

namespace Pinyon.AspNetCore.Hybrid.Batching;

/// <summary>
/// One key of a batch call. It takes the place of <see cref="L2Cache"/> for the key, and combines the key's requests
/// with those of the other keys.
/// </summary>
internal sealed class BatchMember(BatchScheduler scheduler, BatchRequestSender sender)
{
    /// <summary>Whether another caller held the key's load lease at the last attempt to acquire it.</summary>
    private bool _isContended;

    /// <summary>Whether the key is left out of the batch's result, because a factory omitted it.</summary>
    public bool IsOmitted { get; set; }

    /// <inheritdoc cref="BatchScheduler.Resume"/>
    public void Resume() => scheduler.Resume(this);

    /// <inheritdoc cref="BatchScheduler.Pause"/>
    public void Pause() => scheduler.Pause(this);

    /// <inheritdoc cref="L2Cache.ReadAsync"/>
    public async ValueTask<(PeerResult Result, EntryChangeToken? Permit)> ReadAsync(
        PeerItem item, CancellationToken cancellationToken)
    {
        L2Result read = await sender.Read.SubmitAsync(this, item, cancellationToken);
        return (read.GetResultOrThrow(), read.ChangeToken);
    }

    /// <summary>Acquires, renews or releases the key's load lease, or stores a value under that lease.</summary>
    /// <exception cref="CacheException">The request to the key's owner failed.</exception>
    public async ValueTask<PeerResult> ExecuteAsync(
        PeerOperation operation, PeerItem item, CancellationToken cancellationToken)
    {
        L2Result outcome = await (operation switch
        {
            PeerOperation.RenewLoadLease => sender.RenewAsync(item, cancellationToken),
            PeerOperation.ReleaseLoadLease => sender.Release.SubmitAsync(this, item, cancellationToken),
            PeerOperation.SetWithLoadLease => sender.Store.SubmitAsync(this, item, cancellationToken),
            _ when _isContended => sender.WaitAndAcquire.SubmitAsync(this, item, cancellationToken),
            _ => sender.TryAcquire.SubmitAsync(this, item, cancellationToken),
        });
        PeerResult result = outcome.GetResultOrThrow();
        _isContended = operation is PeerOperation.AcquireLoadLease && result.Status is PeerStatus.NotFound;
        return result;
    }
}
