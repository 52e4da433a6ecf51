using System.Text;
using Pinyon.Values;

namespace Pinyon.Loading;

/// <summary>The outcome of a load, which is shared by all callers that waited for it.</summary>
/// <param name="Status">The status with which the load completed.</param>
/// <param name="Value">The loaded value or, if the load failed, the error message in UTF-8.</param>
/// <param name="Flags">The application-defined flags that the loader returned.</param>
/// <param name="Version">The version of the loaded entry.</param>
/// <param name="TimeToLive">The remaining time to live in milliseconds, or 0 if the entry does not expire.</param>
/// <param name="ContentType">The content type that the loader returned, or null.</param>
internal sealed record LoadOutcome(
    LoadStatus Status,
    ReadOnlyMemory<byte> Value = default,
    uint Flags = 0,
    ulong Version = 0,
    long TimeToLive = 0,
    string? ContentType = null)
{
    /// <summary>
    /// The maximum length of a loader's error message, in characters. Longer messages, such as a server's whole error
    /// page, are truncated.
    /// </summary>
    private const int MaxMessageLength = 1000;

    public static LoadOutcome NotFound { get; } = new(LoadStatus.NotFound);

    public static LoadOutcome TimedOut { get; } = new(LoadStatus.TimedOut);

    public static LoadOutcome Busy { get; } = new(LoadStatus.Busy);

    public static LoadOutcome NotShared { get; } = new(LoadStatus.NotShared);

    /// <summary>The data type of the value. It is a string unless the key was already cached.</summary>
    public EntryType Type { get; init; }

    /// <summary>Where the value comes from.</summary>
    public CacheStatus CacheStatus { get; init; }

    /// <inheritdoc cref="Entries.EntryPrefix.ETagVersion"/>
    public ulong ETagVersion { get; init; }

    /// <summary>Whether the value was already cached, and should be reloaded in the background.</summary>
    public bool IsRefreshDue { get; init; }

    /// <inheritdoc cref="LoadResult.Error"/>
    public Exception? Error { get; init; }

    public static LoadOutcome FromFailure(LoadResult result) => result.Status is LoadStatus.Failed
        ? Failed(result.Message) with { Error = result.Error }
        : new LoadOutcome(result.Status);

    // Creates a failed outcome. The message is truncated without splitting a surrogate pair, and invalid characters are
    // replaced when it is encoded as UTF-8.
    public static LoadOutcome Failed(string message)
    {
        int length = Math.Min(message.Length, MaxMessageLength);
        length -= length < message.Length && char.IsHighSurrogate(message[length - 1]) ? 1 : 0;
        return new LoadOutcome(LoadStatus.Failed, Encoding.UTF8.GetBytes(message[..length]));
    }
}
