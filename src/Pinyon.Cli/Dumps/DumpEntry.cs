using Pinyon.Cli.Client;

namespace Pinyon.Cli.Dumps;

/// <summary>A cache entry in a dump.</summary>
internal sealed class DumpEntry
{
    /// <summary>The position of the entry's group in <see cref="DumpHeader.Groups"/>.</summary>
    public required int GroupIndex { get; init; }

    public required byte[] Key { get; init; }

    /// <summary>The end of the time to live in Unix milliseconds, or null.</summary>
    public long? ExpiresAt { get; init; }

    /// <summary>The time to idle in milliseconds, or null.</summary>
    public long? IdleMs { get; init; }

    public long? Flags { get; init; }

    public string? ContentType { get; init; }

    public IReadOnlyList<string>? Tags { get; init; }

    /// <summary>The type of a Redis collection, such as <c>hash</c>, or null for a string.</summary>
    public string? Type { get; init; }

    /// <summary>The value, unless the entry has a <see cref="LargeValue"/>.</summary>
    public ReadOnlyMemory<byte> Value { get; init; }

    /// <summary>A value above 64 KB that was read from a dump. It is valid until the next entry is read.</summary>
    public ReplayableBody? LargeValue { get; init; }
}
