namespace Pinyon.Store.Tests.Kit;

/// <summary>The expected behaviour in its simplest form: a dictionary without a limit.</summary>
/// <param name="getWatermark">
/// Returns the store's tombstone watermark. The model cannot predict it, because the store may reclaim an expired
/// tombstone at any time.
/// </param>
internal sealed class StoreModel(Func<ulong> getWatermark)
{
    private readonly Dictionary<string, ModelEntry> _entries = [];
    private readonly Dictionary<string, ModelEntry> _tombstones = [];

    /// <summary>The version to which the test has raised the tombstone watermark.</summary>
    public ulong RaisedWatermark { get; set; }

    /// <summary>The highest version among the tombstones that have expired.</summary>
    public ulong ExpiredWatermark { get; private set; }

    public void AdvanceTo(long now) => ExpiredWatermark = _tombstones.Values
        .Where(tombstone => tombstone.EndsAt <= now)
        .Select(tombstone => tombstone.Options.Version)
        .Append(ExpiredWatermark)
        .Max();

    public int Count(long now) => Keys(now).Count();

    public IEnumerable<string> Keys(long now) => Alive(_entries, now);

    public IEnumerable<string> Tombstones(long now) => Alive(_tombstones, now);

    public string? Read(string key, long now)
    {
        if (Find(_entries, key, now) is not { } entry) return null;
        _entries[key] = entry with { TouchedAt = now };
        return entry.Value;
    }

    public EntryInfo? Info(string key, long now) => Find(_entries, key, now)?.Info;

    public WriteResult Write(string key, string value, WriteOptions options, long now)
    {
        ModelEntry? entry = Find(_entries, key, now);
        bool winsTie = string.CompareOrdinal(value, entry?.Value) > 0;
        if (Refusal(key, options, now, entry, winsTie) is { } refusal) return refusal;
        _entries[key] = new(value, options, now);
        if (_entries[key].EndsAt > now) _tombstones.Remove(key);
        return new(WriteStatus.Stored, options.Version);
    }

    public WriteResult Remove(string key, WriteOptions options, long now)
    {
        ModelEntry? entry = Find(_entries, key, now);
        if (entry is null) return RemoveAbsent(key, options, now);
        ulong version = entry.Options.Version;
        if (!Holds(options, version, winsTie: true)) return new(WriteStatus.ConditionFailed, version);
        _entries.Remove(key);
        AddTombstone(key, options, now);
        return new(WriteStatus.Removed, 0);
    }

    public WriteResult Expire(string key, WriteOptions options, long now)
    {
        if (Find(_entries, key, now) is not { } entry) return new(WriteStatus.NotFound, 0);
        if (Refusal(key, options, now, entry, winsTie: false) is { } refusal) return refusal;
        WriteOptions kept = options with { Flags = entry.Options.Flags, IsMarked = entry.Options.IsMarked };
        _entries[key] = new(entry.Value, kept, now);
        return new(WriteStatus.Stored, options.Version);
    }

    private static IEnumerable<string> Alive(Dictionary<string, ModelEntry> entries, long now) =>
        entries.Where(entry => entry.Value.EndsAt > now).Select(entry => entry.Key);

    private static ModelEntry? Find(Dictionary<string, ModelEntry> entries, string key, long now) =>
        entries.TryGetValue(key, out ModelEntry? entry) && entry.EndsAt > now ? entry : null;

    private static bool Holds(WriteOptions options, ulong? version, bool winsTie) => (options.When, version) switch
    {
        (Condition.Always, _) => true,
        (Condition.IfAbsent, _) => version is null,
        (Condition.IfPresent, _) => version is not null,
        (Condition.IfVersion, _) => version == options.ExpectedVersion,
        (_, null) => true,
        (_, var there) when there == options.Version => winsTie,
        (_, var there) => options.Version > there,
    };

    private WriteResult? Refusal(string key, WriteOptions options, long now, ModelEntry? entry, bool winsTie)
    {
        ulong version = entry?.Options.Version ?? 0;
        ulong forgotten = Math.Max(getWatermark(), GetExpiredRemoval(key, now));
        ulong watermark = entry is null && forgotten >= options.ExpectedVersion ? forgotten : 0;
        ulong bar = Math.Max(watermark, entry is not null ? 0 : Find(_tombstones, key, now)?.Options.Version ?? 0);
        if (options.When == Condition.IfNewer && bar > 0 && options.Version <= bar)
        {
            return new(WriteStatus.ConditionFailed, Math.Max(bar, version));
        }

        bool holds = Holds(options, entry?.Options.Version, winsTie);
        return holds ? null : new WriteResult(WriteStatus.ConditionFailed, version);
    }

    private ulong GetExpiredRemoval(string key, long now) =>
        _tombstones.GetValueOrDefault(key) is { } tombstone && tombstone.EndsAt <= now ? tombstone.Options.Version : 0;

    private WriteResult RemoveAbsent(string key, WriteOptions options, long now)
    {
        ulong buried = Find(_tombstones, key, now)?.Options.Version ?? 0;
        if (options.When == Condition.IfNewer && options.Version < buried)
        {
            return new(WriteStatus.ConditionFailed, buried);
        }

        if (options.When is not (Condition.IfPresent or Condition.IfVersion)) AddTombstone(key, options, now);
        return new(WriteStatus.NotFound, options.When == Condition.IfNewer && options.Version == buried ? buried : 0);
    }

    private void AddTombstone(string key, WriteOptions options, long now)
    {
        if (options.Version == 0 || options.ExpiresAt <= now) return;
        if (Find(_tombstones, key, now)?.Options is { } there
            && (options.Version, options.ExpiresAt).CompareTo((there.Version, there.ExpiresAt)) <= 0) return;
        _tombstones[key] = new("", options with { TimeToIdle = 0 }, now);
    }

    private sealed record ModelEntry(string Value, WriteOptions Options, long TouchedAt)
    {
        public long EndsAt => Math.Min(
            Options.ExpiresAt == 0 ? long.MaxValue : Options.ExpiresAt,
            Options.TimeToIdle == 0 ? long.MaxValue : TouchedAt + Options.TimeToIdle);

        public EntryInfo Info =>
            new(Value.Length, Options.Version, Options.Flags, Options.ExpiresAt,
                Options.TimeToIdle)
            { IsMarked = Options.IsMarked };
    }
}
