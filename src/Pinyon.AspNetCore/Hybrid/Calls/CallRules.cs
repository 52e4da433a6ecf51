using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.AspNetCore.Hybrid.Levels;
using Pinyon.Text;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// Validates the key of a cache call, and merges the call's entry options with the options for the key's prefix and the
/// cache's defaults.
/// </summary>
internal sealed class CallRules
{
    private const HybridCacheEntryFlags SkipsLocal = HybridCacheEntryFlags.DisableLocalCacheRead;

    private readonly (string Prefix, PinyonEntryOptions Options)[] _prefixes;
    private readonly PinyonEntryOptions _defaults;
    private readonly HybridEvents _events;
    private readonly int _longestKey;
    private readonly bool _anySkipsLocal;

    public CallRules(PinyonHybridCacheOptions options, HybridEvents events)
    {
        _events = events;
        _longestKey = options.MaximumKeyLength;
        _defaults = options.DefaultEntryOptions ?? new PinyonEntryOptions();
        _prefixes = [.. options.EntryOptionsByPrefix
            .OrderByDescending(static pair => pair.Key.Length)
            .Select(pair => (pair.Key, pair.Value.Or(_defaults)))];
        _anySkipsLocal = _defaults.Has(SkipsLocal) || Array.Exists(_prefixes, each => each.Options.Has(SkipsLocal));
    }

    /// <summary>
    /// Returns true if the effective flags of a call allow reading from the in-process (L1) cache. Does not allocate.
    /// </summary>
    public bool ReadsLocal(string key, HybridCacheEntryOptions? options) => options?.Flags is { } flags
        ? (flags & SkipsLocal) != SkipsLocal
        : !_anySkipsLocal || !DefaultsOf(key).Has(SkipsLocal);

    public PinyonEntryOptions OptionsOf(string key, PinyonEntryOptions? own) =>
        own?.Or(DefaultsOf(key)) ?? DefaultsOf(key);

    /// <summary>
    /// Validates <paramref name="key"/> and creates a <see cref="HybridCall"/> with the effective entry options.
    /// </summary>
    /// <returns>The call, or null if the key is invalid and nothing can be cached under it.</returns>
    public HybridCall? CallOf(string key, PinyonEntryOptions? own, IEnumerable<string>? tags)
    {
        ArgumentNullException.ThrowIfNull(key);
        if (key.Length > 0 && key.Length <= _longestKey && StrictUtf8.FaultOf(key) is null)
        {
            return new HybridCall(key, new CacheKey(key), OptionsOf(key, own), tags?.ToArray());
        }

        _events.Note(HybridEventKind.InvalidKey, key);
        return null;
    }

    private PinyonEntryOptions DefaultsOf(string key)
    {
        foreach ((string prefix, PinyonEntryOptions options) in _prefixes)
        {
            if (key.StartsWith(prefix, StringComparison.Ordinal)) return options;
        }

        return _defaults;
    }
}
