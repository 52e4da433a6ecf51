using System.Text;
using Pinyon.Values;

namespace Pinyon.Loading;

/// <summary>The outcome of a load, which is shared by all callers that waited for it.</summary>
internal closed record LoadOutcome
{
    /// <summary>
    /// The maximum length of a loader's error message, in characters. Longer messages, such as a server's whole error
    /// page, are truncated.
    /// </summary>
    private const int MaxMessageLength = 1000;

    public static LoadOutcome NotFound { get; } = new NotFoundLoad(IsPrivate: false);

    public static LoadOutcome TimedOut { get; } = new TimedOutLoad();

    public static LoadOutcome Busy { get; } = new BusyLoad();

    public static LoadOutcome NotShared { get; } = new UnsharedLoad();

    /// <summary>Returns the outcome of a result for which <see cref="LoadResult.IsFailure"/> is true.</summary>
    public static LoadOutcome FromFailure(LoadResult result) => result.Status switch
    {
        LoadStatus.TimedOut => TimedOut,
        LoadStatus.Busy => Busy,
        _ => new FailedLoad(Shorten(result.Message), result.Error),
    };

    // Truncates a message without splitting a surrogate pair, and replaces the characters that UTF-8 cannot encode.
    private static string Shorten(string message)
    {
        int length = Math.Min(message.Length, MaxMessageLength);
        length -= length < message.Length && char.IsHighSurrogate(message[length - 1]) ? 1 : 0;
        return Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(message[..length]));
    }
}

/// <summary>A load that has a value, which is either the loader's or a cached one.</summary>
/// <param name="Value">The value.</param>
/// <param name="Flags">The application-defined flags that the loader returned.</param>
/// <param name="Version">The version of the entry.</param>
/// <param name="TimeToLive">The remaining time to live in milliseconds, or 0 if the entry does not expire.</param>
/// <param name="ContentType">The content type that the loader returned, or null.</param>
internal sealed record FoundLoad(
    ReadOnlyMemory<byte> Value, uint Flags, ulong Version, long TimeToLive, string? ContentType) : LoadOutcome
{
    /// <summary>The data type of the value.</summary>
    public EntryType Type { get; init; }

    /// <summary>Where the value comes from.</summary>
    public CacheStatus CacheStatus { get; init; }

    /// <inheritdoc cref="Entries.EntryPrefix.ETagVersion"/>
    public ulong ETagVersion { get; init; }

    /// <summary>Whether the value was already cached, and should be reloaded in the background.</summary>
    public bool IsRefreshDue { get; init; }
}

/// <summary>A load of a key for which the origin has no value.</summary>
/// <param name="IsPrivate">Whether the answer is meant only for the caller that started the load.</param>
internal sealed record NotFoundLoad(bool IsPrivate) : LoadOutcome;

/// <summary>A load whose loader threw an exception, reported a failure, or returned an invalid result.</summary>
/// <param name="Message">The error message for the callers.</param>
/// <param name="Error">The exception for the callers in this process, or null.</param>
internal sealed record FailedLoad(string Message, Exception? Error) : LoadOutcome;

/// <summary>A load that did not complete within the group's load timeout or the caller's timeout.</summary>
internal sealed record TimedOutLoad : LoadOutcome;

/// <summary>A load that the limit on concurrent loads did not let start in time.</summary>
internal sealed record BusyLoad : LoadOutcome;

/// <summary>Another caller's load, whose result was private.</summary>
internal sealed record UnsharedLoad : LoadOutcome;
