using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Pinyon.AspNetCore.L1;
using Pinyon.FrontEnds;
using Pinyon.NearCaching;

namespace Pinyon.AspNetCore.Typed;

/// <summary>The in-process (L1) cache of a typed group, which finds an entry by its key or by the key's text.</summary>
/// <remarks>This is a struct, so that a hit follows no further reference.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "The rule misses the Dispose of a generic struct.")]
internal readonly struct TypedL1<TKey> : IDisposable
    where TKey : notnull
{
    // The group has one of these caches. Some formats need the text, because equal keys can have different texts, as
    // two offsets of one instant do.
    private readonly L1Cache<TKey>? _byKey;
    private readonly L1Cache<string>? _byText;

    private readonly KeyFormat<TKey> _keyFormat;

    public TypedL1(GroupApi group, KeyFormat<TKey> keyFormat, L1Budget budget)
    {
        _keyFormat = keyFormat;
        if (!keyFormat.ComparesKeys) _byText = new(group, budget) { ReportsShortage = true };
        else _byKey = new(group, budget) { ReportsShortage = true };
    }

    public bool IsEnabled => _byKey?.CanStore(size: 0) ?? _byText!.CanStore(size: 0);

    /// <inheritdoc cref="L1Cache{TKey}.Read"/>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public L1Entry? Read<TValue>(TKey key, out TValue? value) =>
        _byKey is not null ? _byKey.Read(key, out value) : ReadByText(key, out value);

    /// <inheritdoc cref="L1Cache{TKey}.Find"/>
    public L1Entry? Find(TKey key, string text) => _byKey is not null ? _byKey.Find(key) : _byText!.Find(text);

    /// <inheritdoc cref="L1Cache{TKey}.Admits" path="/summary"/>
    public bool Admits(in TypedRead<TKey> read, bool needsToken) =>
        _byKey?.Admits(read.Key, read.StoredKey, needsToken) ?? _byText!.Admits(read.Text, read.StoredKey, needsToken);

    /// <inheritdoc cref="L1Cache{TKey}.Fill" path="/summary"/>
    public bool Fill<T>(in TypedRead<TKey> read, EntryChangeToken token, in L1Value<T> held, long expiresAt) =>
        _byKey?.Fill(read.Key, token, held, expiresAt) ?? _byText!.Fill(read.Text, token, held, expiresAt);

    /// <inheritdoc cref="L1Cache{TKey}.Put"/>
    public void Put(TKey key, string text, L1Entry entry)
    {
        _byKey?.Put(key, entry);
        _byText?.Put(text, entry);
    }

    public void Dispose()
    {
        _byKey?.Dispose();
        _byText?.Dispose();
    }

    private L1Entry? ReadByText<TValue>(TKey key, out TValue? value)
    {
        string text = _keyFormat.GetText(key);
        return _byText!.Read(text, out value) is { } entry && _keyFormat.IsKeyOf(key, text) ? entry : null;
    }
}
