using System.Runtime.InteropServices;

namespace Pinyon.FrontEnds;

/// <summary>The metadata of an entry that a synchronous read has found in this node's store or near cache.</summary>
/// <param name="Version">The entry's version.</param>
/// <param name="Flags">The application-defined flags of the entry.</param>
/// <param name="TimeToLive">The remaining time to live in milliseconds, or 0 if the entry does not expire.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct LocalEntry(ulong Version, uint Flags, long TimeToLive)
{
    /// <summary>The data type of the value.</summary>
    public EntryType Type { get; init; }

    /// <inheritdoc cref="CacheEntry.ContentType"/>
    public string? ContentType { get; init; }

    /// <summary>Whether the value is stale or private.</summary>
    public CacheStatus CacheStatus { get; init; }

    /// <summary>The status of the read that found this entry.</summary>
    public LocalReadStatus Status => Type is EntryType.String ? LocalReadStatus.Hit : LocalReadStatus.WrongType;
}

/// <summary>The outcome of a synchronous read from this node's store or near cache.</summary>
internal enum LocalReadStatus : byte
{
    /// <summary>The key holds a string, which the sink has received.</summary>
    Hit,

    /// <summary>The key has no value. Neither another member nor the loader needs to be asked.</summary>
    Miss,

    /// <summary>The key must be read asynchronously, because another member owns it or it must be loaded.</summary>
    NeedsRequest,

    /// <summary>The entry exceeds the read's size limit. Nothing was copied.</summary>
    TooLarge,

    /// <summary>The key holds a value that is not a string.</summary>
    WrongType,
}
