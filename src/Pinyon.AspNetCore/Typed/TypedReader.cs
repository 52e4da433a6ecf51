using System.Runtime.CompilerServices;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.AspNetCore.Hybrid.Tiers;
using Pinyon.AspNetCore.Serialization;
using Pinyon.FrontEnds;
using Pinyon.NearCaching;
using Pinyon.Values;

namespace Pinyon.AspNetCore.Typed;

/// <summary>Reads the objects of a typed group from an in-process (L1) cache, or else from their owners.</summary>
/// <remarks>
/// As in <see cref="TieredReader"/>, an object is served only while its change token is valid. An owner grants no token
/// with a value that it has just loaded, so an object enters L1 at its first hit. So does a loader's "not found", which
/// L1 holds as null.
/// </remarks>
internal sealed class TypedReader<TKey, TValue> : IDisposable
    where TKey : notnull
{
    private static readonly PinyonEntryOptions EntryOptions = new();

    private readonly CacheGroup _group;
    private readonly L2Cache _l2;
    private readonly L1Cache _l1;
    private readonly L1Sweeper _sweeper;
    private readonly KeyFormat<TKey> _keyFormat;
    private readonly ValueCodec<TValue> _codec;
    private ValueCodec<TValue>? _foreignCodec;

    public TypedReader(CacheGroup group, KeyFormat<TKey> keyFormat, ValueCodec<TValue> codec, long maxLocalBytes)
    {
        _group = group;
        _l2 = group.Api.L2;
        _keyFormat = keyFormat;
        _codec = codec;

        // An audit samples the hits that reach the group.
        _l1 = new L1Cache(_l2 is { AllowsL1: true, Auditor: null } ? int.MaxValue : 0, maxLocalBytes);
        _sweeper = new L1Sweeper(_l1, _l2);
    }

    public required TypeMismatchReporter Mismatches { private get; init; }

    /// <summary>Whether this node has a loader of the group's objects.</summary>
    public bool HasLoader { private get; init; }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ValueTask<TValue?> GetAsync(TKey key, bool loads, CancellationToken cancellationToken)
    {
        // The slow path records the dependency of a factory.
        bool mayHurry = !cancellationToken.IsCancellationRequested && FactoryScope.Dependencies is null;
        return mayHurry && TryReadL1(key, out TValue? value, out _)
            ? new(value)
            : GetSlowAsync(key, loads, cancellationToken);
    }

    public async ValueTask<TypedGetResult<TKey, TValue>[]> GetManyAsync(
        IReadOnlyList<TKey> keys, CancellationToken cancellationToken)
    {
        // 1. Serve the keys that are in L1.
        cancellationToken.ThrowIfCancellationRequested();
        var results = new TypedGetResult<TKey, TValue>[keys.Count];
        List<(int Index, Read Read)> missing = [];
        for (int i = 0; i < results.Length; i++)
        {
            var nested = LoadedValueRead.Begin(_group.Api.Options);
            if (TryReadL1(keys[i], nested, out TValue? value)) results[i] = new() { Key = keys[i], Value = value };
            else missing.Add((i, BeginRead(keys[i], loads: true, nested)));
        }

        if (missing.Count == 0) return results;

        // 2. Ask each owner for its keys.
        CacheKey[] requested = [.. missing.Select(static each => each.Read.Call.Key)];
        (L2Result Result, CacheException? Error)[] replies =
            await _l2.LoadManyAsync(requested, _l1.CanStore(0), cancellationToken);
        foreach ((int position, (int index, Read read)) in missing.Index())
        {
            results[index] = new() { Key = read.Key, Error = replies[position].Error };
            if (results[index].Error is not null) continue;
            try
            {
                TValue? value = await CompleteAsync(read, replies[position].Result, cancellationToken);
                results[index] = results[index] with { Value = value };
            }
            catch (Exception error) when (error is not (OperationCanceledException or ObjectDisposedException))
            {
                CacheException failure =
                    error as CacheException ?? new(CacheFailure.WrongType, ExceptionText.GetMessage(error), error);
                results[index] = results[index] with { Error = failure };
            }
        }

        return results;
    }

    public void Dispose() => _sweeper.Dispose();

    // Returns false if an outage has blocked the conditional write, which must not fail a read.
    private static async ValueTask<bool> TryUpdateAsync<TResult>(ValueTask<TResult> update)
    {
        try
        {
            await update;
            return true;
        }
        catch (CacheException exception)
            when (exception.Failure is CacheFailure.UpdateRefused or CacheFailure.OwnershipConflict)
        {
            return false;
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool TryReadL1(TKey key, out TValue? value, out L1Entry? entry)
    {
        value = default;
        entry = _keyFormat.Find(_l1, key);
        if (entry is not TypedL1Entry<TValue> typed || !_sweeper.IsHit(typed)) return false;

        _l2.Analyzer.RecordL1Hit(typed.Key, _l2.Counters.L1Hits.Increment());
        return typed.TryRead(out value);
    }

    private bool TryReadL1(TKey key, LoadedValueRead? nested, out TValue? value)
    {
        long now = nested is null ? 0 : _l2.EntryTime.Now;
        if (!TryReadL1(key, out value, out L1Entry? entry)) return false;

        if (value is not null) nested?.Complete(entry!.ExpiresAt - now, entry.ChangeToken!.Tags, value);
        return true;
    }

    private async ValueTask<TValue?> GetSlowAsync(TKey key, bool loads, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        cancellationToken.ThrowIfCancellationRequested();
        var nested = LoadedValueRead.Begin(_group.Api.Options);
        if (FactoryScope.Dependencies is not null && TryReadL1(key, nested, out TValue? value)) return value;

        Read read = BeginRead(key, loads, nested);
        var request = new L2Request(read.Call.Key, IsForL1: _l1.CanStore(0)) { Loads = loads };
        return await CompleteAsync(read, await _l2.ReadAsync(request, cancellationToken), cancellationToken);
    }

    private Read BeginRead(TKey key, bool loads, LoadedValueRead? nested)
    {
        string text = _keyFormat.Format(key);
        return new Read(key, new HybridCall(text, text, EntryOptions, Tags: null), loads, _l2.EntryTime.Now, nested);
    }

    /// <summary>Returns the object in an owner's reply.</summary>
    private ValueTask<TValue?> CompleteAsync(in Read read, in L2Result reply, CancellationToken cancellationToken)
    {
        _l1.Remove(_l1.Find(read.Call.KeyText));
        if (reply.Rejection is not null && HasLoader) return ReloadAsync(read, unusable: null, cancellationToken);
        if (reply is { Entry: null, Rejection: null } && GetValidToken(reply) is { } token)
        {
            // The token ends with the owner's entry. This lifetime only lets the sweeper free the memory.
            PutInL1(read, token, held: default, _group.Api.Options.NotFoundTimeToLive);
        }

        if (reply.Entry is not { } entry) return default;
        if (reply.Rejection is not null) throw reply.Rejection;
        if (CheckType(entry)) return new(Deserialize(read, reply, entry));
        return read.Loads && HasLoader ? ReloadAsync(read, entry, cancellationToken) : default;
    }

    private TValue Deserialize(in Read read, in L2Result reply, in CacheEntry found)
    {
        TValue value = ReadChecked(found);
        if (GetValidToken(reply) is not { } token)
        {
            read.Nested?.Complete(found, tags: null, value);
            return value;
        }

        ValueCodec<TValue> codec = GetCodec(found);
        L1Value<TValue> held =
            value is null ? default : L1Value<TValue>.OfDeserialized(codec, value, found.Bytes, mayCopy: true);
        PutInL1(read, token, held, found.TimeToLive);
        read.Nested?.Complete(found, token.Tags, value);
        return value;
    }

    // The check is no part of the codec, because L1 uses that for each copy.
    private TValue ReadChecked(in CacheEntry entry)
    {
        TValue value = GetCodec(entry).Read(entry.Bytes);
        if (entry.Flags < TypeIdentifier.MinId) ForeignJson.Check(entry.Bytes, GetCodec(entry));
        return value;
    }

    private ValueCodec<TValue> GetCodec(in CacheEntry entry) =>
        entry.Flags < TypeIdentifier.MinId ? _foreignCodec ??= ForeignJson.CreateCodec(_codec) : _codec;

    private EntryChangeToken? GetValidToken(in L2Result reply) =>
        reply.ChangeToken is { } token && token.IsValid(_l2.Time.Now, _l2.EntryTime.Now) ? token : null;

    private void PutInL1(in Read read, EntryChangeToken token, in L1Value<TValue> held, TimeSpan? timeToLive)
    {
        long milliseconds = TimeMath.ToMilliseconds(timeToLive);
        var entry = new TypedL1Entry<TValue>(read.Call, null, held, token.Tags.Length, read.SentAt, milliseconds);
        entry.Confirm(token, isExpired: false);
        _l1.Put(entry);
    }

    /// <summary>Returns true if the entry has the group's type, and reports other types.</summary>
    private bool CheckType(in CacheEntry entry)
    {
        if (entry.Flags is TypeIdentifier.Unreadable) return false;
        if (entry.Flags < TypeIdentifier.MinId) return true;
        if (_codec.CanRead(entry.Flags, entry.ContentType, entry.Bytes)) return true;
        Mismatches.Report(typeof(TValue));
        return false;
    }

    /// <summary>Loads an object whose entry cannot be used. It is stored only in place of a given entry.</summary>
    private async ValueTask<TValue?> ReloadAsync(Read read, CacheEntry? unusable, CancellationToken cancellationToken)
    {
        // 1. Remove an entry of another type, so that the key's owner loads the key once for all callers.
        CacheKey key = read.Call.Key;
        if (unusable is { Flags: not TypeIdentifier.Unreadable, Version: var version }
            && await TryUpdateAsync(_group.RemoveAsync(key, version, cancellationToken)))
        {
            if (await _group.GetAsync(key, cancellationToken) is not { } reloaded) return default;
            if (CheckType(reloaded)) return ReadChecked(reloaded);
            unusable = reloaded;
        }

        // 2. The owner loads another type, or objects without an equal copy, so load the object on this node.
        LoadResult loaded = await _l2.LoadUnsharedAsync(key, cancellationToken);
        if (loaded.Status is not LoadStatus.Found) return default;
        if (loaded.Original is UnsharedObject<TValue> unshared)
        {
            Mismatches.ReportLoss(unshared.Loss);
            return unshared.IsConsumed ? throw new NotSupportedException(unshared.Loss) : unshared.Value;
        }

        // The application can have replaced the typed loader by a loader of bytes.
        var entry = new CacheEntry { Bytes = loaded.Bytes, Flags = loaded.Flags, ContentType = loaded.ContentType };
        if (!CheckType(entry)) return default;

        // 3. Store it, unless it may have tags. This write would not notice the removal of a tag during the load.
        bool mayHaveTags = loaded.Tags is [_, ..] || LoadedValueRead.IsTracked(_group.Api.Options);
        if (unusable is { } old && loaded.IsStorable && !mayHaveTags)
        {
            // A write cannot ask for no limit, so it leaves the lifetime to the group.
            TimeSpan? timeToLive = loaded.TimeToLive ?? _group.Api.Options.LoadedTimeToLive;
            if (timeToLive == Timeout.InfiniteTimeSpan) timeToLive = null;
            var value = new CacheValue(loaded.Bytes, loaded.Flags, timeToLive) { ContentType = loaded.ContentType };
            var isUnchanged = WriteCondition.IfVersion(old.Version);
            await TryUpdateAsync(_group.TrySetAsync(key, value, isUnchanged, cancellationToken));
        }

        return ReadChecked(entry);
    }

    /// <summary>The read of one key that L1 could not serve.</summary>
    /// <param name="Key">The caller's key.</param>
    /// <param name="Call">The key as text and as bytes.</param>
    /// <param name="Loads">Whether a missing key is loaded.</param>
    /// <param name="SentAt">A time before the request to the owner, on the clock by which entries expire.</param>
    /// <param name="Nested">The read as a dependency of the factory that has made it, or null.</param>
    private readonly record struct Read(TKey Key, HybridCall Call, bool Loads, long SentAt, LoadedValueRead? Nested);
}
