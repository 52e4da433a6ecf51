using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Caching.Hybrid;

namespace Pinyon;

/// <summary>
/// Options for one <c>HybridCache</c> entry. They extend <see cref="HybridCacheEntryOptions"/> with fail-safe, eager
/// refresh, jitter and factory timeouts, and convert to that type implicitly.
/// </summary>
/// <remarks>
/// A property that is null takes its value from the options for the key's prefix, and then from the cache's default
/// options. Store an instance in a static field, because its first conversion costs more than a cache hit. Other
/// <c>HybridCache</c> implementations see only the standard options.
/// </remarks>
/// <example>
/// <code>
/// static readonly PinyonEntryOptions Options = new()
/// {
///     Expiration = TimeSpan.FromMinutes(1),
///     IsFailSafeEnabled = true,
/// };
///
/// Product product = await cache.GetOrCreateAsync("product:1", LoadProductAsync, Options);
/// </code>
/// </example>
public sealed class PinyonEntryOptions
{
    // Maps each HybridCacheEntryOptions that was converted from a PinyonEntryOptions back to that original.
    // HybridCacheEntryOptions is sealed, so this table is how the additional options pass through the standard
    // HybridCache methods.
    private static readonly ConditionalWeakTable<HybridCacheEntryOptions, PinyonEntryOptions> ExtendedOptions = [];

    private HybridCacheEntryOptions? _standard;

    /// <summary>
    /// The time after which the entry expires. The default is 5 minutes. If the value is zero or negative, nothing is
    /// cached.
    /// </summary>
    public TimeSpan? Expiration { get; init; }

    /// <summary>
    /// The maximum time for which an application instance retains the object in its in-process (L1) cache. The default,
    /// and the upper limit, is the lifetime of the entry. A lower value saves memory, but is not needed for freshness
    /// because writes invalidate the L1 caches of all instances. Fail-safe retains the object longer, for outages.
    /// </summary>
    public TimeSpan? LocalCacheExpiration { get; init; }

    /// <summary>Flags that disable reading from or writing to the in-process (L1) cache or the cluster (L2).</summary>
    public HybridCacheEntryFlags? Flags { get; init; }

    /// <summary>
    /// Whether each instance runs its own factory and caches the object itself, without serializing or copying it. A
    /// write or removal of the key or a tag on any instance still invalidates the object. The default is false.
    /// </summary>
    /// <remarks>
    /// All callers share the object, so it must be thread-safe. It is never disposed. Set <see cref="LocalSize"/> for a
    /// large object. The flags that disable the distributed cache are ignored.
    /// </remarks>
    public bool? IsLocalOnly { get; init; }

    /// <summary>
    /// The size, in bytes, that the object counts towards the limit of the in-process (L1) cache. The default is the
    /// size of the serialized value.
    /// </summary>
    public long? LocalSize { get; init => field = ValidateRange(value, 0, int.MaxValue); }

    /// <summary>
    /// The version of the value's serialized form. The default is 0. An entry with a different version is treated as a
    /// miss, so increase the version when the value's type changes incompatibly.
    /// </summary>
    public int? SchemaVersion { get; init; }

    /// <summary>
    /// The maximum random duration that is added to <see cref="Expiration"/>, so that entries that were created
    /// together do not expire together. By default there is no jitter.
    /// </summary>
    public TimeSpan? JitterMaxDuration { get; init => field = ValidateRange(value, TimeSpan.Zero, TimeSpan.MaxValue); }

    /// <summary>
    /// The fraction of <see cref="Expiration"/>, from 0 to 1, after which a cache hit also reloads the value in the
    /// background, on one instance in the cluster. The default is 1, which disables eager refresh.
    /// </summary>
    /// <remarks>
    /// A background factory outlives the call that started it, so it must not use that caller's scoped services.
    /// </remarks>
    public double? EagerRefreshThreshold { get; init => field = ValidateRange(value, 0, 1); }

    /// <summary>
    /// Whether an expired value is retained, and returned when the factory fails to load a new one. The default is
    /// false.
    /// </summary>
    public bool? IsFailSafeEnabled { get; init; }

    /// <summary>
    /// The maximum age of an expired value that fail-safe may return, measured from when the value was stored. The
    /// default is one day.
    /// </summary>
    public TimeSpan? FailSafeMaxDuration
    {
        get;
        init => field = ValidateRange(value, TimeSpan.Zero, TimeSpan.MaxValue);
    }

    /// <summary>
    /// How long after a factory failure all instances keep returning the expired value without calling the factory
    /// again. The default is 30 seconds.
    /// </summary>
    public TimeSpan? FailSafeThrottleDuration
    {
        get;
        init => field = ValidateRange(value, TimeSpan.Zero, TimeSpan.MaxValue);
    }

    /// <summary>
    /// Whether a read without a factory returns an expired value that fail-safe has retained. The default is false.
    /// </summary>
    public bool? AllowStaleOnReadOnly { get; init; }

    /// <summary>
    /// How long a caller waits for the factory when fail-safe has an expired value. After this time, the caller
    /// receives the expired value. The timeout also cancels the audit of a hit. By default there is no limit.
    /// </summary>
    public TimeSpan? FactorySoftTimeout { get; init => field = ValidateTimeout(value); }

    /// <summary>
    /// The maximum time that a caller waits for the factory. After this time, the caller receives the expired value if
    /// fail-safe has one, and a <see cref="TimeoutException"/> otherwise. By default there is no limit.
    /// </summary>
    public TimeSpan? FactoryHardTimeout { get; init => field = ValidateTimeout(value); }

    /// <summary>
    /// Whether the factory keeps running, and its result is cached, after all of its callers have timed out. The
    /// default is true.
    /// </summary>
    public bool? AllowTimedOutFactoryBackgroundCompletion { get; init; }

    /// <summary>
    /// Converts Pinyon's entry options to <see cref="HybridCacheEntryOptions"/>. When the result is passed to Pinyon's
    /// cache, the cache recovers the original options, including the non-standard ones.
    /// </summary>
    [return: NotNullIfNotNull(nameof(options))]
    public static implicit operator HybridCacheEntryOptions?(PinyonEntryOptions? options) =>
        options is null ? null : options._standard ??= options.ToStandard();

    /// <summary>
    /// Converts <see cref="HybridCacheEntryOptions"/> to Pinyon's entry options. If the argument was itself converted
    /// from Pinyon's options, returns that original instance.
    /// </summary>
    [return: NotNullIfNotNull(nameof(options))]
    public static implicit operator PinyonEntryOptions?(HybridCacheEntryOptions? options)
    {
        if (options is null) return null;
        if (ExtendedOptions.TryGetValue(options, out PinyonEntryOptions? extended)) return extended;
        return new PinyonEntryOptions
        {
            Expiration = options.Expiration,
            LocalCacheExpiration = options.LocalCacheExpiration,
            Flags = options.Flags,
            LocalSize = options.LocalSize,
        };
    }

    internal bool HasFlag(HybridCacheEntryFlags flag) => (Flags & flag) == flag;

    /// <summary>
    /// Returns a copy of these options in which each null property takes its value from <paramref name="defaults"/>.
    /// </summary>
    internal PinyonEntryOptions WithDefaults(PinyonEntryOptions defaults) => new()
    {
        Expiration = Expiration ?? defaults.Expiration,
        LocalCacheExpiration = LocalCacheExpiration ?? defaults.LocalCacheExpiration,
        Flags = Flags ?? defaults.Flags,
        IsLocalOnly = IsLocalOnly ?? defaults.IsLocalOnly,
        LocalSize = LocalSize ?? defaults.LocalSize,
        SchemaVersion = SchemaVersion ?? defaults.SchemaVersion,
        JitterMaxDuration = JitterMaxDuration ?? defaults.JitterMaxDuration,
        EagerRefreshThreshold = EagerRefreshThreshold ?? defaults.EagerRefreshThreshold,
        IsFailSafeEnabled = IsFailSafeEnabled ?? defaults.IsFailSafeEnabled,
        FailSafeMaxDuration = FailSafeMaxDuration ?? defaults.FailSafeMaxDuration,
        FailSafeThrottleDuration = FailSafeThrottleDuration ?? defaults.FailSafeThrottleDuration,
        AllowStaleOnReadOnly = AllowStaleOnReadOnly ?? defaults.AllowStaleOnReadOnly,
        FactorySoftTimeout = FactorySoftTimeout ?? defaults.FactorySoftTimeout,
        FactoryHardTimeout = FactoryHardTimeout ?? defaults.FactoryHardTimeout,
        AllowTimedOutFactoryBackgroundCompletion =
            AllowTimedOutFactoryBackgroundCompletion ?? defaults.AllowTimedOutFactoryBackgroundCompletion,
    };

    private static TimeSpan? ValidateTimeout(TimeSpan? time, [CallerMemberName] string name = "") =>
        ValidateRange(
            time == Timeout.InfiniteTimeSpan ? TimeSpan.MaxValue : time, TimeSpan.Zero, TimeSpan.MaxValue, name);

    private static T? ValidateRange<T>(T? value, T min, T max, [CallerMemberName] string name = "")
        where T : struct, IComparable<T>
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(value ?? min, min, name);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(value ?? max, max, name);
        return value;
    }

    private HybridCacheEntryOptions ToStandard()
    {
        var standard = new HybridCacheEntryOptions
        {
            Expiration = Expiration,
            LocalCacheExpiration = LocalCacheExpiration,
            Flags = Flags,
        };
        ExtendedOptions.Add(standard, this);
        return standard;
    }
}
