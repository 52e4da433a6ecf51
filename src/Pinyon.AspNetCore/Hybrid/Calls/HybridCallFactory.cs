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

    private readonly (string Prefix, PinyonEntryOptions Options)[] _prefixes;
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
            .Select(pair => (pair.Key, pair.Value.WithDefaults(_defaults)))];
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
            return new HybridCall(key, KeyNormalizer.ToKey(key), ResolveOptions(key, callOptions), validTags)
            {
                TracksDependencies = _tracksDependencies,
            };
        }

        _events.Report(HybridCacheEventKind.InvalidKey, key);
        return null;
    }

    private PinyonEntryOptions GetDefaults(string key)
    {
        foreach ((string prefix, PinyonEntryOptions options) in _prefixes)
        {
            if (key.StartsWith(prefix, StringComparison.Ordinal)) return options;
        }

        return _defaults;
    }
}
