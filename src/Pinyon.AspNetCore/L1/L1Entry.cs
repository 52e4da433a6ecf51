using System.Runtime.CompilerServices;
using Pinyon.NearCaching;

namespace Pinyon.AspNetCore.L1;

/// <summary>
/// An entry of an in-process (L1) cache. Its times are milliseconds on the clock by which entries expire.
/// </summary>
/// <remarks>An entry that changes in a cache must then call <see cref="L1Cache{TKey}.ClearVerdict"/>.</remarks>
internal abstract class L1Entry
{
    /// <summary>
    /// The memory of the smallest entry in bytes, without its key and value: the entry, its change token, the header of
    /// its key's array, and its part of the table.
    /// </summary>
    protected const int OverheadBytes = 300;

    /// <summary>The token of the entry's latest confirmation, or else of its creation on this instance.</summary>
    public EntryChangeToken? ChangeToken
    {
        get => Volatile.Read(ref field);
        protected set => Volatile.Write(ref field, value);
    }

    /// <summary>The time at which the entry expires. After this time, only fail-safe may return its value.</summary>
    public long ExpiresAt { get; protected set; }

    /// <summary>The number of bytes that this entry counts towards its <see cref="L1Budget"/>.</summary>
    public abstract long Size { get; }

    /// <summary>The object that each hit returns as it is, or null if a hit must read the entry.</summary>
    public virtual object? Shared => null;

    /// <summary>The time at which the entry stops being a hit, even if it is up to date.</summary>
    public virtual long HitUntil => ExpiresAt;

    /// <summary>The rule for a hit: the entry is up to date, and its time has not ended.</summary>
    /// <inheritdoc cref="IsCurrent" path="/param"/>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsHit(long nodeTime, long now) => IsCurrent(nodeTime, now) && now < HitUntil;

    /// <summary>
    /// Returns true if the entry is known not to have been overwritten or removed, so that the key's owner need not be
    /// contacted.
    /// </summary>
    /// <param name="nodeTime">The current time on the node's clock for leases and intervals.</param>
    /// <param name="now">The current time on the clock by which entries expire.</param>
    public virtual bool IsCurrent(long nodeTime, long now) => ChangeToken?.IsValid(nodeTime, now) ?? false;

    /// <summary>Returns whether the entry is of no further use, so that its memory can be freed.</summary>
    public virtual bool IsObsolete(long now) => now >= ExpiresAt || ChangeToken!.IsInvalidated;
}

/// <summary>The copy of an owner's entry, which never changes: a typed group's object, or a page.</summary>
internal class L1Entry<T> : L1Entry
{
    private readonly L1Value<T> _held;

    public L1Entry(EntryChangeToken? changeToken, in L1Value<T> held, long expiresAt)
    {
        ChangeToken = changeToken;
        ExpiresAt = expiresAt;
        int tokenBytes = changeToken is null ? 0 : changeToken.Key.Length + changeToken.Tags.Length;
        _held = held with { Size = held.Size + OverheadBytes + tokenBytes };
    }

    public override long Size => _held.Size;

    public override object? Shared => typeof(T).IsValueType || _held.Copier is not null ? null : _held.Value;

    /// <inheritdoc cref="L1Value{T}.TryRead"/>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryRead(out T value) => _held.TryRead(out value);
}
