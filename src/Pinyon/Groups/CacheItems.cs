using Pinyon.Entries;
using Pinyon.Loading;
using Pinyon.Peers;
using Pinyon.Text;

namespace Pinyon.Groups;

/// <summary>
/// Converts between the types of the public API and the items and results that members exchange. Invalid arguments
/// throw immediately.
/// </summary>
internal static class CacheItems
{
    private const long LongestTime = long.MaxValue / TimeSpan.TicksPerMillisecond;

    public static void ThrowIfNone(in CacheKey key)
    {
        if (key.IsNone) throw new ArgumentException("A key must not be empty.", nameof(key));
    }

    public static PeerItem Of(CacheKey key)
    {
        ThrowIfNone(key);
        return new PeerItem(key);
    }

    public static PeerItem Of(CacheKey key, in CacheValue value)
    {
        if (value.TimeToLive <= TimeSpan.Zero || value.TimeToIdle <= TimeSpan.Zero)
        {
            throw new ArgumentOutOfRangeException(
                nameof(value), "The time to live and the time to idle must be positive or null.");
        }

        IReadOnlyList<string> tags = value.Tags ?? [];
        if (LoadResultRules.FaultOf(tags) is { } fault)
        {
            throw new ArgumentException(fault, nameof(value));
        }

        return Of(key) with
        {
            Value = value.Bytes,
            Flags = value.Flags,
            IsHot = value.IsHot,
            TimeToLive = EntryTimes.InMilliseconds(value.TimeToLive),
            TimeToIdle = EntryTimes.InMilliseconds(value.TimeToIdle),
            Tags = tags.Count == 0
                ? default
                : [.. tags.Select(tag => (ReadOnlyMemory<byte>)StrictUtf8.GetBytes(tag))],
        };
    }

    public static PeerItem OfTag(string tag)
    {
        if (LoadResultRules.FaultOf([tag]) is { } fault)
        {
            throw new ArgumentException(fault, nameof(tag));
        }

        return new PeerItem(new CacheKey(StrictUtf8.GetBytes(tag)));
    }

    public static CacheEntry? EntryOf(in PeerResult result) => result.Status is PeerStatus.Found
        ? new CacheEntry(result.Value, result.Flags, result.Version, TimeOf(result.TimeToLive))
        {
            Stream = result.Stream,
        }
        : null;

    public static CacheEntry EntryOf(in EntryLook look) =>
        new(look.Value, look.Flags, look.Version, TimeOf(look.TimeToLive));

    /// <summary>
    /// Converts a remaining time in milliseconds to a <see cref="TimeSpan"/>. Zero means "no expiration" and becomes
    /// null; a time that is too long is capped at <see cref="TimeSpan.MaxValue"/>.
    /// </summary>
    public static TimeSpan? TimeOf(long milliseconds) => milliseconds switch
    {
        0 => null,
        > LongestTime => TimeSpan.MaxValue,
        _ => TimeSpan.FromMilliseconds(milliseconds),
    };
}
