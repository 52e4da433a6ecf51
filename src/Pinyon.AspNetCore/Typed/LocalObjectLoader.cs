using System.Collections.Concurrent;
using Pinyon.AspNetCore.Hybrid.Tiers;
using Pinyon.AspNetCore.Serialization;
using Pinyon.FrontEnds;
using Pinyon.Loading;
using Pinyon.NearCaching;
using Pinyon.Values;

namespace Pinyon.AspNetCore.Typed;

/// <summary>Loads the objects that their JSON does not restore once in this instance, and keeps them in L1.</summary>
/// <remarks>
/// The owner stores such a value as an <see cref="TypeIdentifier.Unreadable"/> entry, whose content type identifies its
/// load. The instance that ran the load keeps that object. Another instance first takes the entry's change token, and
/// then loads an object, which is therefore at least as new as the entry. Either object is a hit only while the token
/// is valid, so whatever replaces or removes the entry invalidates the objects of all instances.
/// </remarks>
internal sealed class LocalObjectLoader<TKey, TValue>(
    GroupApi group, KeyFormat<TKey> keyFormat, TypedL1<TKey> l1, TypeMismatchReporter log)
    where TKey : notnull
{
    private readonly L2Cache _l2 = group.L2;

    // This instance's loads by the ID of their entry. A result says whether the load's caller has cancelled.
    private readonly ConcurrentDictionary<string, Task<bool>> _running = new(StringComparer.Ordinal);

    /// <summary>Keeps the object of a load that is about to become the key's entry.</summary>
    public void OnLoaded(CacheKey key, LoadResult loaded)
    {
        string text = key.ToString();
        if (loaded.Original is UnsharedObject<TValue> original
            && keyFormat.TryParse(text, out TKey? parsed)
            && Hold(original, loaded, text) is { } held)
        {
            l1.Put(parsed, text, new LocalObjectEntry<TValue>(held with { LoadId = loaded.ContentType }));
        }
    }

    /// <summary>Gets a copy of the object that this instance already has for the entry in an owner's reply.</summary>
    public bool TryRead(in TypedRead<TKey> read, in L2Result reply, out TValue? value)
    {
        value = default;
        if (Find(read, reply) is not { } known) return false;
        if (read.SentAt >= known.ExpiresAt && reply.Entry is not { Status: CacheEntryStatus.Stale }) return false;
        if (!known.Value.TryRead(out value)) return false;

        TryStoreAsHit(read, reply, known, value);
        return true;
    }

    /// <summary>Gets an object for one caller from this instance's loader.</summary>
    /// <param name="read">The read.</param>
    /// <param name="reply">The owner's reply. An object is kept only if this has an unreadable entry.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The object, or else the loader's result, whose value is missing or has an equal copy.</returns>
    public async ValueTask<(TValue? Value, LoadResult? Other)> LoadAsync(
        TypedRead<TKey> read, L2Result reply, CancellationToken cancellationToken)
    {
        // A loader does not wait for another caller's load, which may wait for that loader.
        string? loadId = reply.Entry?.ContentType;
        bool isShared = reply.ChangeToken is not null && !_l2.Unshared.IsInLoader;
        if (!isShared || !UnsharedObject.IsLoadId(loadId)) return await RunLoaderAsync(read, reply, cancellationToken);

        var own = new TaskCompletionSource<bool>();
        while (_running.GetOrAdd(loadId, own.Task) is var running && running != own.Task)
        {
            await running.CompletesWithinAsync(Timeout.InfiniteTimeSpan, _l2.TimeProvider, cancellationToken);
            await IoThread.LeaveAsync(); // Leave the other caller's thread.
            if (TryRead(read, reply, out TValue? kept) || l1.Read(read.Key, out kept) is not null) return (kept, null);

            bool wasCancelled = await running;
            if (!wasCancelled) break;
        }

        try
        {
            return await RunLoaderAsync(read, reply, cancellationToken);
        }
        finally
        {
            _running.TryRemove(new(loadId, own.Task));
            own.SetResult(cancellationToken.IsCancellationRequested);
        }
    }

    private async ValueTask<(TValue? Value, LoadResult? Other)> RunLoaderAsync(
        TypedRead<TKey> read, L2Result reply, CancellationToken cancellationToken)
    {
        // 1. Load the object, unless the database confirms the one that has expired.
        LocalObject<TValue>? known = Find(read, reply);
        var load = new LocalLoad(read.StoredKey)
        {
            Validator = known?.Validator,
            MayMerge = UnsharedObject.IsLoadId(reply.Entry?.ContentType),
            Batch = read.Batch,
        };
        ulong version = _l2.NextVersion();
        long openCount = _l2.OpenCount;
        EntryChangeToken? removals = _l2.CreateChangeToken(read.StoredKey, version, tags: [], readAt: 0);
        LoadResult loaded = await _l2.Unshared.LoadAsync(load, cancellationToken);
        if (loaded.Status is LoadStatus.NotModified)
        {
            TValue confirmed = known!.Value.Read();
            Store(read, reply, known with { ExpiresAt = GetEnd(read, loaded) }, confirmed);
            return (confirmed, null);
        }

        if (reply.Entry is { Status: CacheEntryStatus.Hit })
        {
            _l2.Analyzer.RecordMiss(read.StoredKey.StoreKey, MissCause.NoRecord, wasCountedAsHit: true);
        }

        // 2. The caller gets an object without a snapshot as it is, so no other caller may have a part of it.
        if (loaded.Original is not UnsharedObject<TValue> original) return (default, loaded);
        if (Hold(original, loaded, read.Text) is not { } held)
        {
            if (load.MayMerge) return await RunLoaderAsync(read, reply: default, cancellationToken);
            return original.IsConsumed ? throw new NotSupportedException(original.Loss) : (original.Value, null);
        }

        // 3. Keep the snapshot for the entry, and give the caller a copy of it.
        TValue copy = held.Value.Read();
        if (loaded.IsStorable && reply.Entry is { } entry && removals is not null)
        {
            removals.Describe(version, [.. loaded.Tags], readAt: 0);
            held = held with { LoadId = entry.ContentType, Removals = removals, OpenCount = openCount };
            Store(read, reply, held with { ExpiresAt = GetEnd(read, loaded), Validator = loaded.Validator }, copy);
        }

        return (copy, null);
    }

    // The object ends with a removal of the entry's tags, or of its own.
    private static byte[] GetTags(LocalObject<TValue> held, EntryChangeToken token) => TagList.Encode(
        TagList.Fit([.. TagList.DecodeNames(token.Tags), .. TagList.DecodeNames(held.Removals?.Tags)]));

    private static long GetEnd(in TypedRead<TKey> read, LoadResult loaded) =>
        loaded.TimeToLive is { Ticks: >= 0 } life ? read.SentAt + EntryLifetime.ToMilliseconds(life, 0) : long.MaxValue;

    private LocalObject<TValue>? Find(in TypedRead<TKey> read, in L2Result reply) =>
        l1.Find(read.Key, read.Text) is LocalObjectEntry<TValue> { Object: { IsRemoved: false } known }
        && UnsharedObject.IsLoadId(known.LoadId)
        && (known.OpenCount ?? _l2.OpenCount) == _l2.OpenCount
        && known.LoadId == reply.Entry?.ContentType
            ? known
            : null;

    private LocalObject<TValue>? Hold(UnsharedObject<TValue> original, LoadResult loaded, string text)
    {
        if (original.Snapshot is not null && l1.IsEnabled) log.ReportLocal(original.Loss);
        else log.ReportLoss(original.Loss);
        if (original.Snapshot is not { } held) return null;

        // An entry that the database confirms can outlive its first time to live.
        TimeSpan? life = loaded.Validator is null ? loaded.TimeToLive ?? group.Options.LoadedTimeToLive : null;
        long retention =
            life is { Ticks: >= 0 } ? EntryLifetime.ToMilliseconds(life, 0) : EntryLifetime.MaxMilliseconds;
        retention += EntryLifetime.ToMilliseconds(group.Options.StaleIfError, 0);
        held = held with { Size = held.Size + (sizeof(char) * text.Length) };
        return new LocalObject<TValue>(held, RetainedUntil: _l2.EntryTime.Now + (loaded.IsStorable ? retention : 0));
    }

    // A token often ends at once, when the owner invalidates the previous entry. The next read can use the object.
    private void Store(in TypedRead<TKey> read, in L2Result reply, LocalObject<TValue> held, TValue? value)
    {
        if (TryStoreAsHit(read, reply, held, value) || reply.ChangeToken is null) return;
        l1.Put(read.Key, read.Text, new LocalObjectEntry<TValue>(held));
    }

    private bool TryStoreAsHit(in TypedRead<TKey> read, in L2Result reply, LocalObject<TValue> held, TValue? value)
    {
        CacheEntry entry = reply.Entry!.Value;
        long entryEnd = EntryLifetime.GetEnd(read.SentAt, TimeMath.ToMilliseconds(entry.TimeToLive));
        long expiresAt = Math.Min(held.ExpiresAt, entryEnd);
        long now = _l2.Time.Now;
        EntryChangeToken? token = reply.ChangeToken;
        if (token?.IsValid(now, _l2.GetEntryTime(now)) is false || held.IsRemoved) token = null;

        entry = entry with { TimeToLive = TimeSpan.FromMilliseconds(expiresAt - read.SentAt) };
        read.Nested?.Complete(entry, token is null ? null : GetTags(held, token), value);
        if (token is null) return false;

        l1.Put(read.Key, read.Text, new LocalObjectEntry<TValue>(held, token, expiresAt));
        return true;
    }
}
