namespace Pinyon.Server.Configuration;

/// <summary>Documents the options of a group, for <c>--help-all</c> and the configuration reference.</summary>
internal static class GroupOptionTable
{
    public static IReadOnlyList<(string Key, string? Default, string Description)> All { get; } =
    [
        ("From", null, "The origin of missing keys: `http(s)://HOST/PATH/{key}`, `file:DIRECTORY`, `sqlite:FILE`, "
            + "`postgres`, `mysql` or `mariadb`."),
        ("Query", null, "For a database origin: a `SELECT` of one column and at most one row, with `@key` for the "
            + "key."),
        ("Connection", null, "The connection string of the origin's database server. Not allowed in the list form of "
            + "`--groups`."),
        ("ConnectionFile", null, "A file that contains the database connection string. It is read at startup."),
        ("ConnectionEnv", null, "The name of an environment variable that contains the database connection string."),
        ("CheckKey", "0", "The key that is loaded to test the origin. It need not exist."),
        ("MaxValueSize", "16MB", "The maximum size of a loaded value, up to 64MB. Lower in a small container."),
        ("LoadTimeout", "10s", "The timeout of one load. A load that has started outlasts its callers."),
        ("MaxConcurrentLoads", "256", "The maximum number of concurrent loads, and thus of connections to the origin, "
            + $"per node: 1 to 10000. The default for a database is {ConfiguredGroup.DefaultSqlLoads}."),
        ("TimeToLive", null, "How long an entry lives, unless its writer or its origin specifies a time."),
        ("TimeToIdle", null, "How long an entry lives after its last access."),
        ("JitterRatio", "0.1", "The maximum fraction by which expiration times are randomly shortened: 0 to 0.1."),
        ("NotFoundTimeToLive", "5s", "How long the origin's \"not found\" response is cached."),
        ("RefreshAfter", null, "The age after which a read reloads the value in the background; less than `ttl`."),
        ("StaleIfError", "0s", "How long an expired value is still served if reloading it fails."),
        ("StampedeTimeout", null, "How long a Redis client's `GET` of a missing key waits for the `SET` of the client "
            + "that missed the key first: 100ms to 60s."),
        ("CapacityShare", "1", "The group's guaranteed share of `--memory`, relative to the other groups. "
            + "Unused memory is lent to other groups."),
        ("MaxEntries", "0", "The maximum number of entries per node; 0 means that only memory limits the group."),
        ("Eviction", "w-tinylfu", "The eviction policy. Overrides `--eviction`."),
        ("EvictionScope", "all", "The entries that may be evicted. Overrides `--eviction-scope`."),
        ("MidpointOldPercent", "37", "Overrides `--midpoint-old-percent` for this group."),
        ("MidpointOldTime", "1s", "Overrides `--midpoint-old-time` for this group."),
        ("ReplicaCount", "0", "The number of members that store each entry in addition to its owner: 0 to 3. "
            + "Overrides `--replicas`."),
        ("WaitForReplicas", "on", "Whether a write waits for all reachable replicas. If off, an acknowledged write is "
            + "lost when its owner crashes immediately afterwards."),
        ("UseHashTags", "off", "Whether keys with the same text in their first braces, such as `{user:42}:cart`, have "
            + "the same owner. Every member must use the same value. The default is on for `db1` to `db15`."),
        ("RedisDatabase", null, "The database number with which Redis clients select the group: 1 to 15."),
        ("EnableNearCache", "on", "Whether other nodes keep frequently read keys in their near caches."),
        ("NearCacheMinReadsPerSecond", "100", "How many reads per second a key needs before other nodes may keep it in "
            + "their near caches."),
    ];
}
