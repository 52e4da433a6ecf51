using Pinyon.AspNetCore.Hybrid.Levels;
using Pinyon.AspNetCore.Serialization;
using Pinyon.Entries;
using Pinyon.Groups;
using Pinyon.Peers;
using Pinyon.Peers.Details;
using Pinyon.Store;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// The write path of <c>HybridCache</c>: sets, removes and expires entries. Before the key's owner acknowledges a
/// write, it invalidates the key in the L1 caches of all application instances.
/// </summary>
/// <remarks>
/// Every method throws a <see cref="CacheException"/> if the write failed and the old value may still be cached.
/// </remarks>
internal sealed class HybridWrites(HybridParts parts)
{
    public const string EveryTag = "*";

    private readonly BothLevels _levels = parts.Levels;
    private readonly SecondLevel _second = parts.Levels.Second;

    /// <summary>
    /// Stores a value. If the new value cannot be cached, for example because it is too large, removes the key's old
    /// value instead.
    /// </summary>
    public async ValueTask SetAsync<T>(HybridCall call, T value, CancellationToken cancellationToken)
    {
        var life = EntryLife.Of(call.Options, call.Tags, context: null);
        (LocalValue<T>? entry, PeerItem? item) = _levels.Payloads.Write(call, value, life, _levels.Now);
        if (item is not null && !call.WritesCluster)
        {
            parts.Flights.Write(call.Text, () => _levels.KeepPrivate(call, entry!, life, parts.NextVersion()));
        }
        else if (item is { } payload && await TrySetAsync(call, payload, cancellationToken) is { } version)
        {
            parts.Flights.Write(call.Text, () => _levels.Keep(call, entry!, version));
        }
        else
        {
            if (call.WritesCluster) await DeleteAsync(call, cancellationToken);
            Forget(call);
            return;
        }

        _levels.First.AnnounceEvictions();
        parts.Events.Note(HybridEventKind.Set, call.Text, call.Tags);
    }

    public async ValueTask RemoveAsync(HybridCall call, CancellationToken cancellationToken)
    {
        try
        {
            await DeleteAsync(call, cancellationToken);
            parts.Events.Note(HybridEventKind.Removed, call.Text);
        }
        finally
        {
            Forget(call);
        }
    }

    /// <summary>
    /// Marks an entry as expired, but retains it for the duration of its fail-safe period. An entry that was stored
    /// without fail-safe is removed.
    /// </summary>
    public async ValueTask ExpireAsync(HybridCall call, CancellationToken cancellationToken)
    {
        if (!await TryShortenAsync(call, cancellationToken)) await DeleteAsync(call, cancellationToken);
        parts.Flights.Write(call.Text, () =>
        {
            if (_levels.First.Find(call.Text) is { Private: not null } entry) entry.ExpiresAt = 0;
        });
        parts.Events.Note(HybridEventKind.Removed, call.Text);
    }

    /// <summary>Invalidates all entries that have a tag, on all members.</summary>
    /// <param name="tag">The tag, or <see cref="EveryTag"/> to invalidate the whole cache.</param>
    /// <param name="cancellationToken">Cancels waiting for the members to acknowledge.</param>
    public async ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken)
    {
        await _second.ClearAsync(tag is EveryTag ? null : AnyText.TagOf(tag), cancellationToken);
        parts.Events.Note(HybridEventKind.Cleared, tag, [tag]);
    }

    public async ValueTask ExpireAllAsync(CancellationToken cancellationToken)
    {
        await _second.ClearAsync(TagList.Expired, cancellationToken);
        parts.Events.Note(HybridEventKind.Cleared, EveryTag);
    }

    private async ValueTask<ulong?> TrySetAsync(HybridCall call, PeerItem item, CancellationToken cancellationToken)
    {
        try
        {
            return (await _second.AskAsync(PeerOperation.Set, item, cancellationToken)).Version;
        }
        catch (CacheException fault) when (fault.Failure is CacheFailure.TooLarge)
        {
            parts.Events.Note(HybridEventKind.TooLarge, call.Text, call.Tags, fault);
            return null;
        }
    }

    private async ValueTask<bool> TryShortenAsync(HybridCall call, CancellationToken cancellationToken)
    {
        try
        {
            PeerResult found = await _second.AskAsync(PeerOperation.Get, new PeerItem(call.Key), cancellationToken);
            if (!PayloadHeader.TryRead(found.Value, out PayloadHeader header, out _)) return false;
            long left = Math.Min(header.Reload?.Grace ?? 0, found.TimeToLive);
            var item = new PeerItem(call.Key, TimeToLive: left, When: Condition.IfVersion, Expected: found.Version)
            {
                Update = new PeerUpdate(PeerUpdateKind.Expire),
            };
            return left > 0
                && (await _second.AskAsync(PeerOperation.Update, item, cancellationToken)).Status is PeerStatus.Found;
        }
        catch (CacheException)
        {
            // A fallback node rejects conditional writes but accepts removals, so let the caller remove the entry
            // instead.
            return false;
        }
    }

    private ValueTask<PeerResult> DeleteAsync(HybridCall call, CancellationToken cancellationToken) =>
        _second.AskAsync(PeerOperation.Delete, new PeerItem(call.Key), cancellationToken);

    private void Forget(HybridCall call) =>
        parts.Flights.Write(call.Text, () => _levels.First.Remove(_levels.First.Find(call.Text)));
}
