using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Freshness;

namespace Pinyon;

/// <summary>
/// The context that is passed to a <c>HybridCache</c> factory. The factory can use it to change how the new value is
/// cached, and to make a conditional request to the origin with the ETag or modification time of the previous value.
/// </summary>
/// <remarks>
/// <see cref="Expiration"/>, <see cref="LocalCacheExpiration"/>, <see cref="Flags"/> and <see cref="LocalSize"/> match
/// the members of <c>HybridCacheEntryContext</c> in .NET 11.
/// </remarks>
public sealed class PinyonEntryContext
{
    private readonly PinyonEntryOptions _options;
    private TimeSpan? _expiration;
    private bool _hasSetExpiration;

    /// <summary>Creates a context without a stale value, for example in a test double of the cache.</summary>
    /// <param name="options">The options that the factory can override.</param>
    public PinyonEntryContext(PinyonEntryOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        _options = options;
        _expiration = options.Expiration;
        LocalCacheExpiration = options.LocalCacheExpiration;
        Flags = options.Flags;
        LocalSize = options.LocalSize;
    }

    /// <inheritdoc cref="PinyonEntryOptions.Expiration"/>
    public TimeSpan? Expiration
    {
        get => _expiration;
        set
        {
            _expiration = value;
            _hasSetExpiration = value is not null;
        }
    }

    /// <inheritdoc cref="PinyonEntryOptions.LocalCacheExpiration"/>
    public TimeSpan? LocalCacheExpiration { get; set; }

    /// <summary>
    /// Flags that control whether the new value is written to the in-process (L1) cache and to the cluster (L2). The
    /// factory can disable the write to the cluster, but cannot enable it if the call disabled it.
    /// </summary>
    public HybridCacheEntryFlags? Flags { get; set; }

    /// <inheritdoc cref="PinyonEntryOptions.LocalSize"/>
    public long? LocalSize { get; set; }

    /// <summary>
    /// The tags that the entry gets in addition to the tags of the call. If one of them is removed while the factory
    /// runs, even before the factory sets this property, the factory's value is not cached.
    /// </summary>
    /// <exception cref="ArgumentException">A tag is null, blank or <c>*</c>.</exception>
    public IReadOnlyList<string> Tags
    {
        get;
        set => field = EntryTagValidator.CopyAndValidate(value) ?? throw new ArgumentNullException(nameof(value));
    } = [];

    /// <summary>
    /// Whether the entry takes no tags and no expiration from the entries and queries that its factory reads. Set this
    /// property together with <see cref="Tags"/> to invalidate the entry by hand.
    /// </summary>
    /// <remarks>
    /// A result that may contain uncommitted data is still not cached. This property has no effect without
    /// <see cref="PinyonHybridCacheOptions.TrackDependencies"/>.
    /// </remarks>
    public bool IgnoreDependencies { get; set; }

    /// <summary>
    /// The origin's ETag for the previous value, regardless of which application instance loaded that value. The
    /// factory sets this property to the ETag of the new value.
    /// </summary>
    public string? ETag { get; set; }

    /// <summary>
    /// The time at which the previous value was last modified at its origin. The factory sets this property to the
    /// modification time of the new value.
    /// </summary>
    public DateTimeOffset? LastModified { get; set; }

    /// <summary>
    /// Whether a previous value is available through <see cref="NotModified{T}"/>. This is the case during an eager
    /// refresh, and when fail-safe has retained an expired value.
    /// </summary>
    public bool HasStaleValue { get; internal init; }

    /// <summary>The data that the factory has read so far, or null if the cache does not track dependencies.</summary>
    internal EntryDependencies? Dependencies { get; init; }

    internal object? StaleValue { get; init; }

    /// <summary>The tags of the previous value, in the form in which they are stored.</summary>
    internal string[] StaleTags { get; init; } = [];

    /// <summary>The tables of the previous value, dated to the factory's start, or null if it has none.</summary>
    internal TableReads? StaleReads { get; init; }

    /// <summary>Whether the factory has obtained the previous value from <see cref="NotModified{T}"/>.</summary>
    internal bool UsesStaleValue { get; private set; }

    /// <summary>Whether the factory has said how its entry ends, with an expiration, tags or an opt-out.</summary>
    internal bool HasOwnLifetime => _hasSetExpiration || Tags.Count > 0 || IgnoreDependencies;

    /// <summary>Whether the factory is a batch factory that returned no value for the key.</summary>
    internal bool IsOmitted { get; set; }

    /// <summary>
    /// The entry options of the call, overridden by any changes that the factory made through this context.
    /// </summary>
    internal PinyonEntryOptions EffectiveOptions => new PinyonEntryOptions
    {
        Expiration = Expiration,
        LocalCacheExpiration = LocalCacheExpiration,
        Flags = Flags,
        LocalSize = LocalSize,
    }.WithDefaults(_options);

    /// <summary>
    /// Returns the previous value. A factory returns this result when the origin reports that the value has not
    /// changed; the value is then cached again with a new expiration, and keeps its tags.
    /// </summary>
    /// <typeparam name="T">The type of the cached value.</typeparam>
    /// <exception cref="InvalidOperationException">
    /// There is no previous value. Check <see cref="HasStaleValue"/> first.
    /// </exception>
    public T NotModified<T>()
    {
        if (!HasStaleValue)
        {
            throw new InvalidOperationException($"There is no previous value. Check {nameof(HasStaleValue)} first.");
        }

        UsesStaleValue = true;
        return (T)StaleValue!;
    }

    /// <summary>Returns the combined dependencies that apply to the factory's result.</summary>
    internal Dependency CombineDependencies()
    {
        Dependency combined = Dependencies?.Combine() ?? Dependency.None;
        if (UsesStaleValue) combined = combined with { Reads = TableReads.Combine(combined.Reads, StaleReads) };
        return IgnoreDependencies && !combined.IsUnshareable ? Dependency.None : combined;
    }
}
