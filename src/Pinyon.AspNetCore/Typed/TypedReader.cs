using System.Runtime.CompilerServices;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.AspNetCore.Hybrid.Tiers;
using Pinyon.AspNetCore.L1;
using Pinyon.AspNetCore.Serialization;
using Pinyon.FrontEnds;
using Pinyon.NearCaching;
using Pinyon.Values;

namespace Pinyon.AspNetCore.Typed;

/// <summary>Reads the objects of a typed group from an in-process (L1) cache, or else from their owners.</summary>
/// <remarks>
/// An object is served only while its change token is valid. L1 also holds a loader's "not found", as null.
/// </remarks>
internal sealed class TypedReader<TKey, TValue> : IDisposable
    where TKey : notnull
{
    /// <summary>The memory of a shared object for each byte of its JSON. A string has two bytes a character.</summary>
    private const int HeapBytesPerByte = 2;

    private readonly CacheGroup _group;
    private readonly L2Cache _l2;

    // The group has one of these caches. Some formats need the text, because equal keys can have different texts, as
    // two offsets of one instant do.
    private readonly L1Cache<TKey>? _byKey;
    private readonly L1Cache<string>? _byText;

    private readonly KeyFormat<TKey> _keyFormat;
    private readonly ValueCodec<TValue> _codec;
    private ValueCodec<TValue>? _foreignCodec;

    public TypedReader(CacheGroup group, KeyFormat<TKey> keyFormat, ValueCodec<TValue> codec, L1Budget budget)
    {
        _group = group;
        _l2 = group.Api.L2;
        _keyFormat = keyFormat;
        _codec = codec;

        // An audit samples the hits that reach the group.
        if (_l2.Auditor is not null) budget = new L1Budget(maxBytes: 0);
        if (!keyFormat.ComparesKeys) _byText = new(group.Api, budget) { ReportsShortage = true };
        else _byKey = new(group.Api, budget) { ReportsShortage = true };
    }

    public required TypeMismatchReporter Mismatches { private get; init; }

    /// <summary>Whether this node has a loader of the group's objects.</summary>
    public bool HasLoader { private get; init; }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ValueTask<TValue?> GetAsync(TKey key, bool loads, CancellationToken cancellationToken)
    {
        // The slow path records the dependency of a factory.
        bool mayHurry = !cancellationToken.IsCancellationRequested && FactoryScope.Dependencies is null;
        return mayHurry && ReadL1(key, out TValue? value) is not null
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
        L2Request[] requests = [.. missing.Select(each => CreateRequest(each.Read))];
        (L2Result Result, CacheException? Error)[] replies = await _l2.LoadManyAsync(requests, cancellationToken);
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

    public void Dispose()
    {
        _byKey?.Dispose();
        _byText?.Dispose();
    }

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
    private L1Entry? ReadL1(TKey key, out TValue? value) =>
        _byKey is not null ? _byKey.Read(key, out value) : ReadL1ByText(key, out value);

    private L1Entry? ReadL1ByText(TKey key, out TValue? value)
    {
        string text = _keyFormat.GetText(key);
        return _byText!.Read(text, out value) is { } entry && _keyFormat.IsKeyOf(key, text) ? entry : null;
    }

    private bool TryReadL1(TKey key, LoadedValueRead? nested, out TValue? value)
    {
        long now = nested is null ? 0 : _l2.EntryTime.Now;
        if (ReadL1(key, out value) is not { } entry) return false;

        if (value is not null) nested?.Complete(entry.ExpiresAt - now, entry.ChangeToken!.Tags, value);
        return true;
    }

    private async ValueTask<TValue?> GetSlowAsync(TKey key, bool loads, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        cancellationToken.ThrowIfCancellationRequested();
        var nested = LoadedValueRead.Begin(_group.Api.Options);
        if (FactoryScope.Dependencies is not null && TryReadL1(key, nested, out TValue? value)) return value;

        Read read = BeginRead(key, loads, nested);
        L2Result reply = await _l2.ReadAsync(CreateRequest(read), cancellationToken);
        return await CompleteAsync(read, reply, cancellationToken);
    }

    private Read BeginRead(TKey key, bool loads, LoadedValueRead? nested)
    {
        string text = _keyFormat.Format(key);
        return new Read(key, text, new CacheKey(text), loads, _l2.EntryTime.Now, nested);
    }

    private L2Request CreateRequest(in Read read)
    {
        // Without the tags of a token, the result of a factory would depend on all tags.
        bool needsToken = read.Nested is not null;
        bool isAdmitted = _byKey?.Admits(read.Key, read.StoredKey, needsToken)
            ?? _byText!.Admits(read.Text, read.StoredKey, needsToken);
        return new L2Request(read.StoredKey, isAdmitted) { Loads = read.Loads };
    }

    /// <summary>Returns the object in an owner's reply.</summary>
    private ValueTask<TValue?> CompleteAsync(in Read read, in L2Result reply, CancellationToken cancellationToken)
    {
        if (reply.Rejection is not null && HasLoader) return ReloadAsync(read, unusable: null, cancellationToken);
        if (reply is { Entry: null, Rejection: null, ChangeToken: { } token })
        {
            // The token ends with the owner's entry. This lifetime only lets the sweeper free the memory.
            FillL1(read, token, held: default, _group.Api.Options.NotFoundTimeToLive);
        }

        if (reply.Entry is not { } entry) return default;
        if (reply.Rejection is not null) throw reply.Rejection;
        if (CheckType(entry)) return new(Deserialize(read, reply, entry));
        return read.Loads && HasLoader ? ReloadAsync(read, entry, cancellationToken) : default;
    }

    private TValue Deserialize(in Read read, in L2Result reply, in CacheEntry found)
    {
        TValue value = ReadChecked(found);
        byte[]? tags = null;
        if (reply.ChangeToken is { } token && FillL1(read, token, Hold(value, found), found.TimeToLive))
        {
            tags = token.Tags;
        }

        read.Nested?.Complete(found, tags, value);
        return value;
    }

    private L1Value<TValue> Hold(TValue value, in CacheEntry found)
    {
        if (value is null) return default;
        var held = L1Value<TValue>.OfDeserialized(GetCodec(found), value, found.Bytes, mayCopy: true);
        return held.Copier is null ? held with { Size = HeapBytesPerByte * held.Size } : held;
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

    private bool FillL1(in Read read, EntryChangeToken token, in L1Value<TValue> held, TimeSpan? timeToLive)
    {
        long expiresAt = EntryLifetime.GetEnd(read.SentAt, TimeMath.ToMilliseconds(timeToLive));
        return _byKey?.Fill(read.Key, token, held, expiresAt) ?? _byText!.Fill(read.Text, token, held, expiresAt);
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
        CacheKey key = read.StoredKey;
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
    /// <param name="Text">The key as text.</param>
    /// <param name="StoredKey">The key as bytes.</param>
    /// <param name="Loads">Whether a missing key is loaded.</param>
    /// <param name="SentAt">A time before the request to the owner, on the clock by which entries expire.</param>
    /// <param name="Nested">The read as a dependency of the factory that has made it, or null.</param>
    private readonly record struct Read(
        TKey Key, string Text, CacheKey StoredKey, bool Loads, long SentAt, LoadedValueRead? Nested);
}
