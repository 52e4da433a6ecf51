using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Requests;
using Pinyon.Views;

namespace Pinyon.Invalidation;

/// <summary>Removes entries of a group, and repeats a failed or cancelled removal until it succeeds.</summary>
/// <remarks>
/// A replay can also remove a later write, so use this class only for entries that can be computed again. A removal
/// that throws has been applied to this node's own copies. The model is FusionCache's auto-recovery. While an
/// application starts without its cluster, a removal is left to its replay, and does not throw.
/// </remarks>
internal sealed class RemovalReplayer(
    RequestRouter router, Broadcaster broadcaster, ViewPublisher views, NodeContext node)
{
    private const int MaxConcurrentReplays = 256;

    /// <summary>The first pause after a failed replay, and between a waiting caller's checks of its removal.</summary>
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(100);

    private static readonly TimeSpan MaxRetryInterval = TimeSpan.FromSeconds(5);

    private readonly TagRemovalCoordinator _coordinator = new(router.LocalGroup, broadcaster, views, node);
    private readonly OrderedLock _lock = new();
    private bool _isReplaying;
    private long _replayingSince;

    /// <summary>Raised after the replay of a clear or a removal by tag, while it still counts as pending.</summary>
    public event EventHandler? TagsReplayed;

    public bool HasPending => Pending.Count > 0;

    /// <summary>Whether a removal that begins now can be left to its replay without an error.</summary>
    public bool MayDefer => !StartGate.IsOpen;

    private StartGate StartGate => views.LocalState.StartGate;

    private LocalGroup Group => router.LocalGroup;

    private PendingRemovals Pending
    {
        get => router.LocalGroup.Invalidator.PendingRemovals;
        set => router.LocalGroup.Invalidator.PendingRemovals = value;
    }

    /// <exception cref="CacheException">The removal has not succeeded yet, and will be replayed.</exception>
    public Task RemoveAsync(CacheKey key, CancellationToken cancellationToken) =>
        RunAsync(new PendingRemoval(PeerOperation.Delete, key), cancellationToken);

    /// <inheritdoc cref="RemoveAsync"/>
    public Task RemoveByTagAsync(string tag, CancellationToken cancellationToken) =>
        RunAsync(new PendingRemoval(PeerOperation.RemoveTag, ItemMapper.ToTagItem(tag).Key), cancellationToken);

    /// <summary>Removes tags from this group and others within one round trip, if the cluster is healthy.</summary>
    /// <param name="tags">The tags.</param>
    /// <param name="others">The replayers of the other groups.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>False if the caller must use <see cref="RemoveByTagAsync"/> for each tag and group.</returns>
    public async Task<bool> TryRemoveAtOnceAsync(
        string[] tags, RemovalReplayer[] others, CancellationToken cancellationToken = default)
    {
        bool isOneNode = Array.TrueForAll(others, other => other.StartGate == StartGate);
        if (!isOneNode || cancellationToken.IsCancellationRequested) return false;
        try
        {
            return await _coordinator.TryRemoveAsync(tags, Array.ConvertAll(others, static other => other.Group))
                .WaitAsync(cancellationToken);
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    /// <inheritdoc cref="RemoveAsync"/>
    public Task ClearAsync(CancellationToken cancellationToken) =>
        RunAsync(new PendingRemoval(PeerOperation.Clear, name: default), cancellationToken);

    /// <inheritdoc cref="StartGate.MustDeferAsync" path="/summary"/>
    public ValueTask<bool> MustDeferAsync(CancellationToken cancellationToken) =>
        StartGate.IsOpen ? new(false) : StartGate.MustDeferAsync(router.CreateDeadline().Remaining, cancellationToken);

    /// <inheritdoc cref="TagRemovalBatcher.StartTogether"/>
    public Task StartTogether(Func<Task> start) => router.LocalGroup.Invalidator.TagBatcher.StartTogether(start);

    /// <inheritdoc cref="TagRemovalBatcher.AllowOverlap"/>
    public void AllowOverlap()
    {
        Group.Invalidator.TagBatcher.AllowOverlap();
        _coordinator.AllowOverlap();
    }

    /// <summary>Removes a key in the background, because a failed write may have left its old value.</summary>
    public void RemoveLater(CacheKey key) => Enqueue(new PendingRemoval(PeerOperation.Delete, key));

    /// <summary>Removes a tag in the background.</summary>
    public void RemoveTagLater(string tag) =>
        Enqueue(new PendingRemoval(PeerOperation.RemoveTag, ItemMapper.ToTagItem(tag).Key));

    private async Task RunAsync(PendingRemoval removal, CancellationToken cancellationToken)
    {
        Deadline deadline = router.CreateDeadline();
        try
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (await MustDeferAsync(cancellationToken)) Enqueue(removal);
            else await SendAsync(removal, cancellationToken);
        }
        catch (Exception exception) when (exception is CacheException or OperationCanceledException)
        {
            Enqueue(removal);

            // A removal that the start gate has refused has already waited there for as long as it may.
            bool mayWait = exception is CacheException { Failure: not CacheFailure.NotJoined };
            if (!mayWait || !await WaitForReplayAsync(removal, deadline, cancellationToken)) throw;
        }
    }

    private async Task<bool> WaitForReplayAsync(
        PendingRemoval removal, Deadline deadline, CancellationToken cancellationToken)
    {
        while (Pending is var pending && (pending.IncludesClear || pending.Find(removal) is not null))
        {
            TimeSpan outage = node.TimeProvider.GetElapsedTime(Volatile.Read(ref _replayingSince));
            if (outage >= StartGate.BriefOutageDuration || deadline.Remaining < RetryInterval) return false;
            await Task.Delay(RetryInterval, node.TimeProvider, cancellationToken);
        }

        return true;
    }

    private void Enqueue(PendingRemoval removal)
    {
        using (_lock.Enter())
        {
            Pending = Pending.With(removal);
            if (Pending.IsFull)
            {
                if (!Pending.IncludesClear) NodeLog.PendingRemovalsOverflowed(node.Logger, router.LocalGroup.Name);
                Pending = PendingRemovals.None.With(new PendingRemoval(PeerOperation.Clear, name: default));
            }

            if (!_isReplaying)
            {
                _isReplaying = true;
                _replayingSince = node.TimeProvider.GetTimestamp();
                node.Tasks.RunWithoutContext(ReplayAsync);
            }
        }

        // Invalidate this node's copies last. A read that begins afterwards finds the removal among the pending ones.
        if (removal.Operation is PeerOperation.Delete) router.LocalGroup.NearCache?.Invalidate([removal.Item]);
        else router.LocalGroup.Invalidator.Apply(removal.Operation, removal.Item, notAfter: ulong.MaxValue);
    }

    private async Task ReplayAsync()
    {
        TimeSpan pause = RetryInterval;
        while (ContinuesReplay())
        {
            await StartGate.Opened.WaitAsync(node.Tasks.Stopping);
            foreach (PendingRemoval[] batch in Pending.All.Chunk(MaxConcurrentReplays))
            {
                if (!StartGate.IsOpen) break;
                bool[] areReplayed = await Task.WhenAll(batch.Select(TryReplayAsync));
                if (areReplayed.Contains(true) || !StartGate.IsOpen) pause = RetryInterval;
                if (!areReplayed.Contains(false)) continue;

                // Back off, because the cause may be an overload, and each partial broadcast removes more entries.
                await PauseAsync(pause);
                pause = 2 * pause < MaxRetryInterval ? 2 * pause : MaxRetryInterval;
            }
        }
    }

    // Ends early when a member becomes reachable, or this node is about to stop.
    private async Task PauseAsync(TimeSpan pause)
    {
        var end = Deadline.After(pause, node.TimeProvider);
        MemberLink[] down = [.. views.Current.Links.Where(link => link.State is LinkState.Down)];
        do
        {
            await Task.Delay(RetryInterval, node.TimeProvider, node.Tasks.Stopping);
        }
        while (end.Remaining > TimeSpan.Zero && IsUnchanged());

        bool IsUnchanged() => !views.LocalState.IsLeaving && down.All(link => link.State is LinkState.Down);
    }

    private bool ContinuesReplay()
    {
        using (_lock.Enter()) return _isReplaying = HasPending;
    }

    private async Task<bool> TryReplayAsync(PendingRemoval removal)
    {
        try
        {
            await SendAsync(removal, node.Tasks.Stopping);
            if (removal.Operation.IsBroadcast()) TagsReplayed?.Invoke(this, EventArgs.Empty);
            using (_lock.Enter()) Pending = Pending.Without(removal);
            return true;
        }
        catch (Exception) when (!node.Tasks.Stopping.IsCancellationRequested)
        {
            return false;
        }
    }

    private Task SendAsync(PendingRemoval removal, CancellationToken token) => removal.Operation.IsBroadcast()
        ? broadcaster.BroadcastAsync(removal.Operation, removal.Item, router.CreateDeadline(), token).AsTask()
        : router.ExecuteAsync(removal.Operation, removal.Item, token).AsTask();
}
