using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.AspNetCore.Hybrid.Tiers;
using Pinyon.AspNetCore.Serialization;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// Validates the key of a cache call, and merges the call's entry options with the options for the key's prefix and the
/// cache's defaults.
/// </summary>
internal sealed class HybridCallFactory
{
    private const HybridCacheEntryFlags DisableL1Read = HybridCacheEntryFlags.DisableLocalCacheRead;

    private readonly Prefix[] _prefixes;
    private readonly PinyonEntryOptions _defaults;
    private readonly HybridEventReporter _events;
    private readonly int _maxKeyLength;
    private readonly bool _tracksDependencies;
    private readonly bool _anyDefaultDisablesL1Read;

    public HybridCallFactory(PinyonHybridCacheOptions options, HybridEventReporter events)
    {
        _events = events;
        _maxKeyLength = options.MaxKeyLength;
        _tracksDependencies = options.TrackDependencies;
        _defaults = options.DefaultEntryOptions ?? new PinyonEntryOptions();
        _prefixes = [.. options.EntryOptionsByPrefix
            .OrderByDescending(static pair => pair.Key.Length)
            .Select(pair => new Prefix(pair.Key, pair.Value.WithDefaults(_defaults), pair.Value.Expiration))];
        _anyDefaultDisablesL1Read = _defaults.HasFlag(DisableL1Read)
            || Array.Exists(_prefixes, each => each.Options.HasFlag(DisableL1Read));
    }

    /// <summary>
    /// Returns true if the effective flags of a call allow reading from the in-process (L1) cache. Does not allocate.
    /// </summary>
    public bool CanReadL1(string key, HybridCacheEntryOptions? options) => options?.Flags is { } flags
        ? (flags & DisableL1Read) != DisableL1Read
        : !_anyDefaultDisablesL1Read || !GetDefaults(key).HasFlag(DisableL1Read);

    public PinyonEntryOptions ResolveOptions(string? key, PinyonEntryOptions? callOptions)
    {
        PinyonEntryOptions defaults = GetDefaults(key ?? "");
        return callOptions?.WithDefaults(defaults) ?? defaults;
    }

    /// <summary>
    /// Validates <paramref name="key"/> and creates a <see cref="HybridCall"/> with the effective entry options.
    /// </summary>
    /// <returns>The call, or null if the key is invalid and nothing can be cached under it.</returns>
    /// <exception cref="ArgumentException">A tag is blank or reserved.</exception>
    public HybridCall? TryCreateCall(string? key, PinyonEntryOptions? callOptions, IEnumerable<string>? tags)
    {
        key ??= "";
        if (key.Length > 0 && key.Length <= _maxKeyLength)
        {
            string[]? validTags = EntryTagValidator.CopyAndValidate(tags);
            TimeSpan? ownExpiration = callOptions?.Expiration ?? FindPrefix(key)?.OwnExpiration;
            return new HybridCall(key, KeyNormalizer.ToKey(key), ResolveOptions(key, callOptions), validTags)
            {
                TracksDependencies = _tracksDependencies,
                HasOwnLifetime = ownExpiration is not null || validTags is [_, ..],
            };
        }

        _events.Report(HybridCacheEventKind.InvalidKey, key);
        return null;
    }

    private PinyonEntryOptions GetDefaults(string key) => FindPrefix(key)?.Options ?? _defaults;

    private Prefix? FindPrefix(string key)
    {
        foreach (Prefix prefix in _prefixes)
        {
            if (key.StartsWith(prefix.Text, StringComparison.Ordinal)) return prefix;
        }

        return null;
    }

    /// <summary>The options for the keys that begin with a text.</summary>
    /// <param name="Text">The beginning of the keys.</param>
    /// <param name="Options">The options of the prefix, merged with the cache's defaults.</param>
    /// <param name="OwnExpiration">The expiration before that merge.</param>
    private sealed record Prefix(string Text, PinyonEntryOptions Options, TimeSpan? OwnExpiration);
}
