using System.Runtime.CompilerServices;
using System.Text;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Scans;
using Pinyon.Values;

namespace Pinyon.Requests;

/// <summary>
/// Converts between the types of the public API and the items and results that members exchange. Invalid arguments
/// throw immediately.
/// </summary>
internal static class ItemMapper
{
    private const long MaxMilliseconds = long.MaxValue / TimeSpan.TicksPerMillisecond;

    public static void ThrowIfEmpty(in CacheKey key)
    {
        if (key.IsUnset) throw new ArgumentException("A key must not be empty.", nameof(key));
    }

    public static PeerItem ToItem(CacheKey key)
    {
        ThrowIfEmpty(key);
        return new PeerItem(key);
    }

    public static PeerItem ToItem(CacheKey key, in CacheValue value)
    {
        if (value.TimeToLive <= TimeSpan.Zero || value.TimeToIdle <= TimeSpan.Zero)
        {
            throw new ArgumentOutOfRangeException(
                nameof(value), "The time to live and the time to idle must be positive or null.");
        }

        if (value.ContentType is not null && !ContentTypes.IsValid(value.ContentType))
        {
            throw new ArgumentException(ContentTypes.InvalidMessage, nameof(value));
        }

        IReadOnlyList<string> tags = value.Tags ?? [];
        if (tags.Count > 0 && TagList.Validate(tags) is { } error)
        {
            throw new ArgumentException(error, nameof(value));
        }

        return ToItem(key) with
        {
            Value = value.Bytes,
            Flags = value.Flags,
            ContentType = value.ContentType,
            IsHot = value.IsHot,
            Type = value.Type,
            TimeToLive = TimeMath.ToMilliseconds(value.TimeToLive),
            TimeToIdle = TimeMath.ToMilliseconds(value.TimeToIdle),
            Tags = tags.Count == 0
                ? default
                : [.. tags.Select(tag => (ReadOnlyMemory<byte>)StrictUtf8.GetBytes(tag))],
        };
    }

    public static PeerItem WithCondition(in PeerItem item, in WriteCondition condition) =>
        item with { When = condition.When, ExpectedVersion = condition.ExpectedVersion };

    public static PeerItem ToTagItem(string tag)
    {
        if (TagList.Validate([tag]) is { } error)
        {
            throw new ArgumentException(error, nameof(tag));
        }

        return new PeerItem(new CacheKey(StrictUtf8.GetBytes(tag)));
    }

    public static PeerItem ToPrefixItem(CacheKey prefix) => prefix.Bytes.Length is > 0 and <= PeerItem.MaxPrefixLength
        ? new PeerItem(prefix)
        : throw new ArgumentException($"A prefix must have 1 to {PeerItem.MaxPrefixLength} bytes.", nameof(prefix));

    /// <summary>Returns the entry that a read found, or null for a miss.</summary>
    /// <exception cref="CacheException">The entry is not a string. The result's stream has been disposed.</exception>
    public static CacheEntry? ToEntry(in PeerResult result)
    {
        if (result.Status is PeerStatus.Found && result.Type is not EntryType.String)
        {
            result.Stream?.Dispose();
            throw FailureMapper.CreateWrongTypeException(result.Type);
        }

        return ToEntryOfAnyType(result);
    }

    /// <summary>Works like <see cref="ToEntry(in PeerResult)"/>, but also returns the description of a file.</summary>
    public static CacheEntry? ToEntryOrFile(PeerResult result) =>
        result.Type is EntryType.File ? ToEntryOfAnyType(result) : ToEntry(result);

    /// <summary>Returns the entry that a read found, even if it is a collection, or null for a miss.</summary>
    public static CacheEntry? ToEntryOfAnyType(PeerResult result)
    {
        if (result.Status is not PeerStatus.Found) return null;
        return new CacheEntry
        {
            Bytes = result.Value,
            Flags = result.Flags,
            Version = result.Version,
            TimeToLive = ToTimeSpan(result.TimeToLive),
            ContentType = result.ContentType,
            CacheStatus = result.CacheStatus,
            ETagVersion = result.ETagVersion,
            OmittedLength = result.OmittedLength,
            Stream = result.Stream,
            Type = result.Type,
        };
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static CacheEntry ToEntry(in EntryHeader entry, in EntryBuffer buffer) =>
        new()
        {
            Bytes = buffer.Value,
            Flags = entry.Flags,
            Version = entry.Version,
            TimeToLive = ToTimeSpan(entry.TimeToLive),
            ContentType = buffer.ContentType,
            CacheStatus = entry.CacheStatus,
            ETagVersion = entry.ETagVersion,
            Type = entry.Type,
        };

    public static ExportedEntry ToExportedEntry(PeerScanEntry entry) => new()
    {
        Key = new CacheKey(entry.Key),
        Value = entry.Value,
        Length = entry.Length,
        Version = entry.Version,
        Flags = entry.Flags,
        ContentType = entry.ContentType,
        Tags = entry.Tags.IsDefault ? [] : [.. entry.Tags.Select(static tag => Encoding.UTF8.GetString(tag.Span))],
        TimeToLive = ToTimeSpan(entry.TimeToLive),
        TimeToIdle = ToTimeSpan(entry.TimeToIdle),
        Type = entry.Type,
    };

    /// <summary>
    /// Converts a remaining time in milliseconds to a <see cref="TimeSpan"/>. Zero means "no expiration" and becomes
    /// null; a time that is too long is capped at <see cref="TimeSpan.MaxValue"/>.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static TimeSpan? ToTimeSpan(long milliseconds) => milliseconds switch
    {
        0 => null,
        > MaxMilliseconds => TimeSpan.MaxValue,
        _ => TimeSpan.FromMilliseconds(milliseconds),
    };
}
