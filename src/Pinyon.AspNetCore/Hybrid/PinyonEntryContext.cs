using Microsoft.Extensions.Caching.Hybrid;

namespace Pinyon;

/// <summary>Lets a factory decide how its value is cached, and ask its origin whether the last one still holds.
/// </summary>
/// <remarks>The first four members are those of <c>HybridCacheEntryContext</c> in .NET 11.</remarks>
public sealed class PinyonEntryContext
{
    private readonly PinyonEntryOptions _options;

    /// <summary>Creates a context without a stale value, for example in a test double of the cache.</summary>
    /// <param name="options">The options that the factory can override.</param>
    public PinyonEntryContext(PinyonEntryOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        _options = options;
        (Expiration, LocalCacheExpiration) = (options.Expiration, options.LocalCacheExpiration);
        (Flags, LocalSize) = (options.Flags, options.LocalSize);
    }

    /// <inheritdoc cref="PinyonEntryOptions.Expiration"/>
    public TimeSpan? Expiration { get; set; }

    /// <inheritdoc cref="PinyonEntryOptions.LocalCacheExpiration"/>
    public TimeSpan? LocalCacheExpiration { get; set; }

    /// <summary>Which levels are written. The factory can only turn the cluster off, not on.</summary>
    public HybridCacheEntryFlags? Flags { get; set; }

    /// <inheritdoc cref="PinyonEntryOptions.LocalSize"/>
    public long? LocalSize { get; set; }

    /// <summary>The origin's name for the last value, on whichever instance it was loaded. Set it for the new one.
    /// </summary>
    public string? ETag { get; set; }

    /// <summary>When the last value was changed at its origin. Set it for the new one.</summary>
    public DateTimeOffset? LastModified { get; set; }

    /// <summary>Whether there is a last value: fail-safe has kept it, or this is an eager refresh.</summary>
    public bool HasStaleValue { get; internal init; }

    internal object? StaleValue { get; init; }

    /// <summary>The options of the call, with what the factory has changed.</summary>
    internal PinyonEntryOptions Options => new PinyonEntryOptions
    {
        Expiration = Expiration,
        LocalCacheExpiration = LocalCacheExpiration,
        Flags = Flags,
        LocalSize = LocalSize,
    }.Or(_options);

    /// <summary>The last value. Return it if the origin says that it still holds; its expiration begins anew.</summary>
    /// <exception cref="InvalidOperationException">There is none (<see cref="HasStaleValue"/>).</exception>
    public T NotModified<T>() => HasStaleValue
        ? (T)StaleValue!
        : throw new InvalidOperationException($"There is no last value: check {nameof(HasStaleValue)} first.");
}
