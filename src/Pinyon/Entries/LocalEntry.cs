using System.Runtime.InteropServices;

namespace Pinyon.Entries;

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
