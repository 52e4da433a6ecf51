using Pinyon.Server.Configuration.Values;
using Pinyon.Store;
using Pinyon.Store.Eviction;
using static Pinyon.Server.Configuration.Values.ValueParsers;

namespace Pinyon.Server.Configuration.Groups;

/// <summary>The table of a group's options: <c>ttl=60s</c> in a list, <c>"Ttl": "60s"</c> in JSON.</summary>
/// <remarks>Their table in docs/operations/configuration.md is generated from it.</remarks>
internal static class GroupWords
{
    /// <summary>The longest value to load unless <c>max-value-size</c> says otherwise.</summary>
    public const long DefaultMaxLoadBytes = 16 << 20;

    /// <summary>Loads at a time from a database: PostgreSQL takes 100 connections from all clients together.</summary>
    public const int DefaultSqlLoads = 16;

    public static IReadOnlyList<GroupWord> All { get; } = [.. Origins, .. Times, .. Keeping];

    private static GroupWord[] Origins =>
    [
        new("from", nameof(GroupOptions.Loader), null,
            "Where missing keys are loaded from: `http(s)://HOST/PATH/{key}`, `file:DIRECTORY`, `sqlite:FILE`, "
                + "`postgres`, `mysql` or `mariadb`.",
            GroupOrigin.TakeFrom),
        new("query", nameof(GroupSetting.Query), null,
            "For a database: one `SELECT` of one column and at most one row, with `@key` for the key.",
            Sets(GroupOrigin.Query, (group, query) => group with { Query = query })),
        new("connection", nameof(GroupSetting.Connection), null,
            "For a database server: the connection string. Only in JSON.",
            Sets(GroupOrigin.Connection, (group, text) => group with { Connection = text })),
        new("connection-file", nameof(GroupSetting.Connection), null,
            "Or a file with the connection string, read at the start.",
            Sets(GroupOrigin.ConnectionInFile, (group, text) => group with { Connection = text })),
        new("connection-env", nameof(GroupSetting.Connection), null,
            "Or the name of an environment variable with the connection string.",
            Sets(GroupOrigin.ConnectionInVariable, (group, text) => group with { Connection = text })),
        new("check-key", nameof(GroupSetting.CheckKey), "0",
            "The key with which the loader is tried; it need not exist.",
            Sets(Taking("a key", (string text, out string key) => (key = text).Length > 0),
                (group, key) => group with { CheckKey = key })),
        new("load-timeout", nameof(GroupOptions.LoadTimeout), "10s",
            "How long a load may take. It is cancelled earlier if no caller waits any more.",
            Option(Duration, (group, time) => group.LoadTimeout = time)),
        new("max-concurrent-loads", nameof(GroupOptions.MaxConcurrentLoads), "256",
            $"Loads at a time on each node, and so connections, 1 to 10000; {DefaultSqlLoads} for a database.",
            Option(WholeNumber, (group, count) => group.MaxConcurrentLoads = count)),
        new("max-value-size", nameof(GroupSetting.MaxLoadBytes), "16MB",
            "The largest value to load, up to 64MB.",
            Sets(LoadSize, (group, bytes) => group with { MaxLoadBytes = bytes })),
    ];

    private static GroupWord[] Times =>
    [
        new("ttl", nameof(GroupOptions.TimeToLive), null,
            "How long an entry lives, unless its writer or its origin says otherwise.",
            Option(Duration, (group, time) => group.TimeToLive = time)),
        new("time-to-idle", nameof(GroupOptions.TimeToIdle), null,
            "How long an entry lives after it was last used.",
            Option(Duration, (group, time) => group.TimeToIdle = time)),
        new("jitter", nameof(GroupOptions.JitterRatio), "0.1",
            "By how much the group's times are shortened at random, 0 to 0.1.",
            Option(Number, (group, jitter) => group.JitterRatio = jitter)),
        new("not-found-ttl", nameof(GroupOptions.NotFoundTimeToLive), "5s",
            "How long it is remembered that the origin does not have a key.",
            Option(Duration, (group, time) => group.NotFoundTimeToLive = time)),
        new("refresh-after", nameof(GroupOptions.RefreshAfter), null,
            "The age at which a read loads the value again in the background; below `ttl`.",
            Option(Duration, (group, time) => group.RefreshAfter = time)),
        new("stale-if-error", nameof(GroupOptions.StaleIfError), "0s",
            "How long an expired value still serves while it cannot be loaded.",
            Option(Duration, (group, time) => group.StaleIfError = time)),
    ];

    private static GroupWord[] Keeping =>
    [
        new("share", nameof(GroupOptions.CapacityShare), "1",
            "The group's share of `--memory`, against the shares of the others.",
            Option(Number, (group, share) => group.CapacityShare = share)),
        new("max-entries", nameof(GroupOptions.MaxEntries), "0",
            "The most entries on each node; 0: as many as fit.",
            Option(WholeNumber, (group, count) => group.MaxEntries = count)),
        new("eviction", nameof(GroupOptions.Eviction), "w-tinylfu",
            "The eviction policy, in place of `--eviction`.",
            Option(Policy, (group, policy) => group.Eviction = policy)),
        new("midpoint-old-percent", nameof(GroupOptions.MidpointOldPercent), "37",
            "For midpoint-lru, in place of `--midpoint-old-percent`: 5 to 95 percent.",
            Option(Percent, (group, percent) => group.MidpointOldPercent = percent)),
        new("midpoint-old-time", nameof(GroupOptions.MidpointOldTime), "1s",
            "For midpoint-lru, in place of `--midpoint-old-time`.",
            Option(Duration, (group, time) => group.MidpointOldTime = time)),
        new("replicas", nameof(GroupOptions.ReplicaCount), "0",
            "Further members that keep every entry, 0 to 3. A write waits for all that are reachable.",
            Option(WholeNumber, (group, count) => group.ReplicaCount = count)),
        new("wait-for-replicas", nameof(GroupOptions.WaitForReplicas), "on",
            "Off: a write does not wait for replicas, and is lost if its owner is killed right after it.",
            Option(Switch, (group, isOn) => group.WaitForReplicas = isOn)),
        new("near-cache", nameof(GroupOptions.EnableNearCache), "on",
            "Whether other nodes keep copies of keys that are read often.",
            Option(Switch, (group, isOn) => group.EnableNearCache = isOn)),
        new("near-cache-min-reads", nameof(GroupOptions.NearCacheMinReadsPerSecond), "100",
            "Reads per second from which a key is copied.",
            Option(Number, (group, rate) => group.NearCacheMinReadsPerSecond = rate)),
    ];

    /// <summary>The row of a key; null if there is none.</summary>
    public static GroupWord? Find(string key) => All.FirstOrDefault(word => word.IsNamed(key));

    /// <summary>The word for an option.</summary>
    public static string WordOf(string option) =>
        All.FirstOrDefault(word => word.Option == option)?.Name ?? option.ToLowerInvariant();

    /// <summary>What to write for a key that is no word, but perhaps the name of an option in code.</summary>
    public static string HintFor(string key) =>
        (Spelling.Nearest(key, All, word => word.Name) ?? Spelling.Nearest(key, All, word => word.Option)) is { } near
            ? $"did you mean {near.Name}?"
            : $"there are {string.Join(", ", All.Select(word => word.Name))}";

    public static Parsed<EvictionPolicyKind> Policy(string text) =>
        OneOf<EvictionPolicyKind>(EvictionPolicies.Names, EvictionPolicies.TryParse)(text);

    private static Parsed<long> LoadSize(string text)
    {
        Parsed<long> size = Size(text);
        string highest = Quantity.FormatSize(StoreOptions.MaxValueBytesLimit);
        return size.IsGood && (size.Value is < 1 or > StoreOptions.MaxValueBytesLimit)
            ? Parsed<long>.Bad($"must be from 1B to {highest}, the largest value, not {text}")
            : size;
    }

    private static Func<GroupSetting, string, Parsed<GroupSetting>> Option<T>(
        Func<string, Parsed<T>> parser, Action<GroupOptions, T> set) =>
        Sets(parser, (group, value) =>
        {
            set(group.Options, value);
            return group;
        });

    private static Func<GroupSetting, string, Parsed<GroupSetting>> Sets<T>(
        Func<string, Parsed<T>> parser, Func<GroupSetting, T, GroupSetting> set) =>
        (group, text) =>
        {
            Parsed<T> parsed = parser(text);
            return new(parsed.IsGood ? set(group, parsed.Value) : group, parsed.Problems);
        };
}
