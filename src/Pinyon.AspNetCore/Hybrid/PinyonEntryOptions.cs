using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Caching.Hybrid;

namespace Pinyon;

/// <summary>All that <see cref="HybridCacheEntryOptions"/> says, and more. Pass it wherever those are taken.</summary>
/// <remarks>
/// What is null comes from the options of the key's prefix, then from the cache's defaults. Keep an instance in a
/// static field: its first use costs more than a hit. Other implementations of the cache see the standard options only.
/// </remarks>
public sealed class PinyonEntryOptions
{
    // The standard type is sealed. Its instances lead back to ours through this table, so no overload is needed twice.
    private static readonly ConditionalWeakTable<HybridCacheEntryOptions, PinyonEntryOptions> Extended = [];

    private HybridCacheEntryOptions? _standard;

    /// <summary>How long the entry is returned; default 5 minutes. With zero or less nothing is cached.</summary>
    public TimeSpan? Expiration { get; init; }

    /// <summary>
    /// How long an instance keeps the object, never beyond the entry's life, which is the default. Lower saves memory;
    /// it is not needed for freshness.
    /// </summary>
    public TimeSpan? LocalCacheExpiration { get; init; }

    /// <summary>Which levels are read and written.</summary>
    public HybridCacheEntryFlags? Flags { get; init; }

    /// <summary>Bytes that the object counts for in the first level; default: those of its serialized form.</summary>
    public long? LocalSize { get; init => field = Within(value, 0, int.MaxValue); }

    /// <summary>
    /// Raise it when a type changes so that its older form must not be read; default 0. An entry of another version is
    /// a miss.
    /// </summary>
    public int? SchemaVersion { get; init; }

    /// <summary>The most that is added to the expiration at random, so that entries do not expire together.</summary>
    public TimeSpan? JitterMaxDuration { get; init => field = Within(value, TimeSpan.Zero, TimeSpan.MaxValue); }

    /// <summary>
    /// The part of the expiration, 0 to 1, after which a hit runs the factory in the background, on one instance of the
    /// cluster; default 1: never. The factory then outlives its caller, and must not use the caller's scoped services.
    /// </summary>
    public double? EagerRefreshThreshold { get; init => field = Within(value, 0, 1); }

    /// <summary>Whether an expired value is kept, and returned when the factory fails; default no.</summary>
    public bool? IsFailSafeEnabled { get; init; }

    /// <summary>The age up to which fail-safe returns a value; default one day.</summary>
    public TimeSpan? FailSafeMaxDuration { get; init => field = Within(value, TimeSpan.Zero, TimeSpan.MaxValue); }

    /// <summary>How long after a failure no instance runs the factory again; default 30 s.</summary>
    public TimeSpan? FailSafeThrottleDuration { get; init => field = Within(value, TimeSpan.Zero, TimeSpan.MaxValue); }

    /// <summary>Whether a read without a factory returns an expired value that fail-safe keeps; default no.</summary>
    public bool? AllowStaleOnReadOnly { get; init; }

    /// <summary>How long a caller waits for a load if fail-safe has a value for it; default: no limit.</summary>
    public TimeSpan? FactorySoftTimeout { get; init => field = WaitOf(value); }

    /// <summary>
    /// How long a caller waits for a load in any case; default: no limit. Without a value of fail-safe it then gets a
    /// <see cref="TimeoutException"/>.
    /// </summary>
    public TimeSpan? FactoryHardTimeout { get; init => field = WaitOf(value); }

    /// <summary>Whether a load goes on, and is cached, after its callers have timed out; default yes.</summary>
    public bool? AllowTimedOutFactoryBackgroundCompletion { get; init; }

    /// <summary>The standard options, by which Pinyon finds these again.</summary>
    [return: NotNullIfNotNull(nameof(options))]
    public static implicit operator HybridCacheEntryOptions?(PinyonEntryOptions? options) =>
        options is null ? null : options._standard ??= options.ToStandard();

    /// <summary>The options that standard ones stand for.</summary>
    [return: NotNullIfNotNull(nameof(options))]
    public static implicit operator PinyonEntryOptions?(HybridCacheEntryOptions? options) =>
        options is null ? null
        : Extended.TryGetValue(options, out PinyonEntryOptions? extended) ? extended
        : new PinyonEntryOptions
        {
            Expiration = options.Expiration,
            LocalCacheExpiration = options.LocalCacheExpiration,
            Flags = options.Flags,
            LocalSize = options.LocalSize,
        };

    internal bool Has(HybridCacheEntryFlags flag) => (Flags & flag) == flag;

    /// <summary>These options, and the others' where these say nothing.</summary>
    internal PinyonEntryOptions Or(PinyonEntryOptions other) => new()
    {
        Expiration = Expiration ?? other.Expiration,
        LocalCacheExpiration = LocalCacheExpiration ?? other.LocalCacheExpiration,
        Flags = Flags ?? other.Flags,
        LocalSize = LocalSize ?? other.LocalSize,
        SchemaVersion = SchemaVersion ?? other.SchemaVersion,
        JitterMaxDuration = JitterMaxDuration ?? other.JitterMaxDuration,
        EagerRefreshThreshold = EagerRefreshThreshold ?? other.EagerRefreshThreshold,
        IsFailSafeEnabled = IsFailSafeEnabled ?? other.IsFailSafeEnabled,
        FailSafeMaxDuration = FailSafeMaxDuration ?? other.FailSafeMaxDuration,
        FailSafeThrottleDuration = FailSafeThrottleDuration ?? other.FailSafeThrottleDuration,
        AllowStaleOnReadOnly = AllowStaleOnReadOnly ?? other.AllowStaleOnReadOnly,
        FactorySoftTimeout = FactorySoftTimeout ?? other.FactorySoftTimeout,
        FactoryHardTimeout = FactoryHardTimeout ?? other.FactoryHardTimeout,
        AllowTimedOutFactoryBackgroundCompletion =
            AllowTimedOutFactoryBackgroundCompletion ?? other.AllowTimedOutFactoryBackgroundCompletion,
    };

    private static TimeSpan? WaitOf(TimeSpan? time, [CallerMemberName] string name = "") =>
        Within(time == Timeout.InfiniteTimeSpan ? TimeSpan.MaxValue : time, TimeSpan.Zero, TimeSpan.MaxValue, name);

    private static T? Within<T>(T? value, T least, T most, [CallerMemberName] string name = "")
        where T : struct, IComparable<T>
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(value ?? least, least, name);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(value ?? most, most, name);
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
        Extended.Add(standard, this);
        return standard;
    }
}
