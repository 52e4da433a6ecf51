using Pinyon.Values;

namespace Pinyon;

/// <summary>The options of a cache group: its loader, expiration, memory share, replication and eviction.</summary>
/// <remarks>
/// A node copies the options when it is created, so later changes have no effect. Members may declare different groups,
/// and every member that owns slots stores its share of all of them. If members have different options for the same
/// group, each entry follows the options of its owner, and the log and the health check report the difference.
/// A client's group takes the replica count and the eviction options that it does not set from the servers' flags.
/// </remarks>
/// <example>
/// <code>
/// builder.AddPinyon().AddGroup("sessions", group =>
/// {
///     group.TimeToIdle = TimeSpan.FromMinutes(20);
///     group.ReplicaCount = 2;
/// });
/// </code>
/// </example>
public sealed class GroupOptions
{
    internal const int MaxNameLength = 255;
    internal const string SliceGroupSuffix = " (slices)";
    private const double MaxJitterRatio = 0.1;
    internal const int MaxReplicaCount = 3;
    private const int ConcurrentLoadsLimit = 10_000;
    private const int DefaultLoads = 256;
    internal const int DefaultDatabaseLoads = 16;
    private const int DefaultMergedLoads = 8;

    /// <summary>How long a loaded value is cached if neither its loader nor its group gives a time.</summary>
    internal static readonly TimeSpan DefaultLoadedTimeToLive = TimeSpan.FromMinutes(1);

    private int? _replicaCount;
    private int? _maxConcurrentLoads;
    private bool _isMergingChosen;

    /// <summary>The name of the group, 1 to 255 characters. It identifies the group on all members.</summary>
    public required string Name { get; set; }

    /// <summary>
    /// Loads the value of a missing key. If this and <see cref="BatchLoader"/> are both null (the default), the group
    /// contains only the entries that callers write.
    /// </summary>
    public CacheLoader? Loader { get; set; }

    /// <summary>
    /// Loads the values of up to 256 missing keys in one call. If <see cref="Loader"/> is also set, it handles single
    /// keys. The default is null: the keys of a batch are loaded individually and concurrently.
    /// </summary>
    public BatchCacheLoader? BatchLoader { get; set; }

    /// <summary>
    /// Returns the partition of a key, such as its tenant. Keys of different partitions never share a call of the
    /// <see cref="BatchLoader"/>. Keys of one partition that wait for a permit share a call, whoever asked for them. A
    /// key whose partition is null shares a call only with such keys of the same batch. The function must not block.
    /// </summary>
    /// <remarks>
    /// The default is null, so that no loads merge. With <c>AddBatchGroup</c>, it is a function for keys that are
    /// integers, GUIDs, enums, dates or tuples. The partition of a tuple consists of all its parts but the last.
    /// </remarks>
    public Func<CacheKey, string?>? MergeLoadsBy
    {
        get => _isMergingChosen ? field : DefaultMergeLoadsBy;
        set
        {
            field = value;
            _isMergingChosen = true;
        }
    }

    /// <summary>
    /// Any text that identifies the loader's source and format, such as <c>v2</c>. A value that was loaded under
    /// another text is a miss, so change it to reload all values after a deployment. The default is null: loaded values
    /// are served whichever loader has stored them.
    /// </summary>
    /// <remarks>Written values, and values that were loaded without a text, are served until they expire.</remarks>
    public string? OriginVersion
    {
        get;
        set
        {
            field = value;
            OriginStamp = value is null ? 0 : Math.Max(1, StableHash.OfName(value));
        }
    }

    /// <summary>
    /// Whether the loader's queries are ignored. The default is false: with <c>AddEntityFrameworkCore</c>, a commit
    /// removes the values that were loaded from its rows, and those values outlive <c>MaxStaleness</c> only while
    /// PostgreSQL's accounting confirms them.
    /// </summary>
    public bool IgnoreDependencies { get; set; }

    /// <summary>
    /// Whether the loader itself sets the values that EF Core's query filters read from their context, such as a
    /// tenant, or needs none of them. The default is false: with <c>AddEntityFrameworkCore</c>, a load fails if a query
    /// filter reads a value other than a Boolean, because a loader runs without its caller's request.
    /// </summary>
    /// <remarks>Make the tenant a part of the key, and set it in the loader before the context is created.</remarks>
    public bool LoaderHandlesQueryFilters { get; set; }

    /// <summary>
    /// The time to live of entries that do not specify their own. The default is null: written entries stay until they
    /// are evicted, and loaded values live for one minute, unless <see cref="RefreshAfter"/> is set. An object that is
    /// written to a typed group with a loader counts as loaded.
    /// <see cref="Timeout.InfiniteTimeSpan"/> removes that limit, which suits data that never changes.
    /// </summary>
    public TimeSpan? TimeToLive { get; set; }

    /// <summary>
    /// The maximum fraction by which the group's expiration times are randomly shortened, so that entries stored
    /// together do not expire together. The range is 0 to 0.1, and the default is 0.1.
    /// </summary>
    public double JitterRatio { get; set; } = MaxJitterRatio;

    /// <summary>
    /// The sliding expiration of entries that do not specify their own: an entry expires if it is not accessed for
    /// this long. The default is null: no sliding expiration.
    /// </summary>
    public TimeSpan? TimeToIdle { get; set; }

    /// <summary>
    /// How long a loader's "not found" result is cached. The default is 5 seconds, and zero disables negative caching.
    /// A longer time protects the origin from requests for missing keys, but new keys take longer to appear.
    /// </summary>
    public TimeSpan NotFoundTimeToLive { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The timeout of one loader call, for which callers wait unless they cancel. The default is 10 seconds, and the
    /// maximum is one day. A hanging call counts against <see cref="MaxConcurrentLoads"/> for this long. If you set
    /// this option, or if that limit defaults to 8 or 16, a load may also be queued for this long, instead of for the
    /// request timeout.
    /// </summary>
    public TimeSpan LoadTimeout
    {
        get => ExplicitLoadTimeout ?? TimeSpan.FromSeconds(10);
        set => ExplicitLoadTimeout = value;
    }

    /// <summary>
    /// The maximum number of concurrent loader calls on this node, from 1 to 10,000. The default is 8 if loads merge
    /// (see <see cref="MergeLoadsBy"/>), 16 for another loader that takes a <c>DbContext</c>, an
    /// <c>IDbContextFactory</c> or a <c>DbDataSource</c>, and otherwise 256. Further loads are queued, and a blocking
    /// loader uses one thread per call. A lower limit protects the origin, but callers may fail with
    /// <see cref="CacheFailure.Busy"/>.
    /// </summary>
    public int MaxConcurrentLoads
    {
        get => _maxConcurrentLoads ?? DefaultMaxConcurrentLoads;
        set => _maxConcurrentLoads = value;
    }

    /// <summary>
    /// The age after which a read reloads a value in the background, while the old value is still served. It must be
    /// less than <see cref="TimeToLive"/>, and requires a loader. The default is null: no background refresh.
    /// </summary>
    public TimeSpan? RefreshAfter { get; set; }

    /// <summary>
    /// How long after its expiration a loaded value may still be served if reloading it fails. The default is zero.
    /// A longer time survives longer outages of the origin, but returns older values.
    /// </summary>
    public TimeSpan StaleIfError { get; set; }

    /// <summary>
    /// For Redis clients: how long a <c>GET</c> of a missing key waits for the <c>SET</c> of the client that missed the
    /// key first, from 100 milliseconds to one minute. The default is null: every <c>GET</c> returns nil at once.
    /// </summary>
    /// <remarks>Reads of keys that are never set become slow. A group with a loader ignores this option.</remarks>
    public TimeSpan? StampedeTimeout { get; set; }

    /// <summary>
    /// The share of hits for which the loader or factory runs anyway, to find values that differ from the origin: from
    /// 0 (the default) to 1. Each node audits at most two hits per second, with up to two loads each. A factory runs
    /// inside the call that was a hit, and delays that call, but never changes its result or the cache.
    /// </summary>
    public double AuditRatio { get; set; }

    /// <summary>
    /// The group's guaranteed share of the node's memory, relative to the shares of the other groups. It must be
    /// greater than zero, and the default is 1. A group also borrows the memory that other groups do not use.
    /// </summary>
    public double CapacityShare { get; set; } = 1;

    /// <summary>
    /// The number of members that store each entry in addition to its owner, from 0 to 3. Replicas take over when the
    /// owner fails. The default is 1. It is 0 for a group with a loader, and for the groups of <c>HybridCache</c> and
    /// the output cache. In a cluster, a group whose <see cref="EvictionScope"/> protects entries must set the number.
    /// </summary>
    /// <remarks>
    /// Each replica costs another copy of the data and one more call per write. A write waits up to one second for an
    /// unresponsive replica, and is then acknowledged without it and counted in
    /// <see cref="ReplicaStatistics.Skipped"/>. A cluster with too few members uses all of them.
    /// </remarks>
    public int ReplicaCount
    {
        get => _replicaCount ?? (HasDefaultReplica && !IsDefaultReplicaWithheld ? 1 : 0);
        set => _replicaCount = MarkSet(InheritableOptions.ReplicaCount, value);
    }

    /// <summary>
    /// Whether a write is acknowledged only after the replicas have stored it. The default is true. False saves a round
    /// trip, but if the owner crashes, its most recent writes are lost and older values reappear.
    /// </summary>
    public bool WaitForReplicas { get; set; } = true;

    /// <summary>
    /// Whether nodes cache frequently read entries of other members, and serve them without calling the owner. The
    /// default is true.
    /// </summary>
    /// <remarks>
    /// A write invalidates the near-cache entries of its key before it is acknowledged. The near cache is guaranteed
    /// 1/8 of the group's memory, and lends the part that it does not use.
    /// </remarks>
    public bool EnableNearCache { get; set; } = true;

    /// <summary>
    /// The read rate, measured at the owner, from which other nodes keep a key in their near caches. The default is 100
    /// reads per second, and zero admits every key that is read.
    /// </summary>
    /// <remarks>
    /// 100 reads per second cost the owner less than 0.1% of a core. A near-cache entry costs the owner one read every
    /// ten seconds, and an invalidation that each write must wait for. A read of a value above 64 KB counts once for
    /// every 16 KB.
    /// </remarks>
    public double NearCacheMinReadsPerSecond
    {
        get => ExplicitMinReads ?? 100;
        set => ExplicitMinReads = value;
    }

    /// <summary>
    /// Whether this node also keeps a copy of any key of another member that it reads twice within ten seconds, while
    /// an eighth of its memory is free. The default is null, which means yes for a member in a group with a loader,
    /// unless <see cref="NearCacheMinReadsPerSecond"/> is set or the request timeout is below 2.5 seconds.
    /// </summary>
    /// <remarks>
    /// It needs <see cref="EnableNearCache"/>, and may differ between nodes. After a node is killed or freezes, a write
    /// of a key that the node has copied waits for up to 1.34 seconds.
    /// </remarks>
    public bool? NearCacheRepeatedReads { get; set; }

    /// <summary>
    /// Whether keys with the same hash tag have the same owner. The hash tag is the text between a key's first
    /// <c>{</c> and the next <c>}</c>, as in <c>{user:42}:cart</c>. The default is false: the whole key determines the
    /// owner.
    /// </summary>
    /// <remarks>
    /// A batch of keys with one hash tag needs only one request, but one member stores all of those keys. Every member
    /// must use the same value for the group.
    /// </remarks>
    public bool UseHashTags { get; set; }

    /// <summary>
    /// Whether the keys are divided among all members (the default), or have one owner. Replication, failover and
    /// migration work in both cases.
    /// </summary>
    /// <remarks>
    /// Every member must use the same value for the group. A group with one owner ignores <see cref="UseHashTags"/>,
    /// and has no near-cache entries. The name of the group determines its owner.
    /// </remarks>
    public GroupPlacement Placement { get; set; }

    /// <summary>
    /// The database number, from 1 to 15, with which Redis clients select this group on this node. The default is null.
    /// </summary>
    /// <remarks>
    /// Database 0 is always the group <c>default</c>. A number that no group has stands for one of the groups
    /// <c>db1</c> to <c>db15</c>, which need no configuration.
    /// </remarks>
    public int? RedisDatabase { get; set; }

    /// <summary>The policy that selects entries to evict when the group is full. The default is W-TinyLFU.</summary>
    public EvictionPolicyKind Eviction
    {
        get;
        set => field = MarkSet(InheritableOptions.Eviction, value);
    } = EvictionPolicyKind.WTinyLfu;

    /// <summary>The entries that may be evicted when the group is full. The default is all entries.</summary>
    /// <remarks>
    /// The other entries, including their replicas, may use three quarters of the group's guaranteed share of a node's
    /// memory (<see cref="CapacityShare"/>). A write that would exceed that limit fails as out of memory. In a cluster,
    /// a group that protects entries must also set <see cref="ReplicaCount"/>, or the node does not start.
    /// </remarks>
    public EvictionScope EvictionScope
    {
        get;
        set => field = MarkSet(InheritableOptions.EvictionScope, value);
    }

    /// <summary>
    /// The maximum number of the group's entries on this node, including replicated and negative cache entries, but not
    /// near-cache entries. The default is 0: only the memory limits the group.
    /// </summary>
    public int MaxEntries { get; set; }

    /// <summary>
    /// For <see cref="EvictionPolicyKind.MidpointLru"/>: the size of the old segment, where new entries are inserted,
    /// as a percentage of the list. The range is 5 to 95, and the default is 37.
    /// </summary>
    public int MidpointOldPercent
    {
        get;
        set => field = MarkSet(InheritableOptions.MidpointOldPercent, value);
    } = 37;

    /// <summary>
    /// For <see cref="EvictionPolicyKind.MidpointLru"/>: the minimum age at which a hit promotes an entry from the old
    /// segment to the young segment. The range is zero to one day, and the default is 1 second.
    /// </summary>
    public TimeSpan MidpointOldTime
    {
        get;
        set => field = MarkSet(InheritableOptions.MidpointOldTime, value);
    } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The scheduler that runs loader calls, or null for dedicated threads. Simulations set it to stay deterministic.
    /// </summary>
    internal TaskScheduler? LoadScheduler { get; set; }

    /// <summary>Loads a slice of a file that <see cref="Loader"/> has described, or is null.</summary>
    internal CacheLoader? SliceLoader { get; set; }

    /// <summary>Whether the loader calls <see cref="LoadContext.ReportProgress"/>.</summary>
    internal bool ReportsProgress { get; set; }

    /// <summary>The <see cref="LoadTimeout"/> if the application has set it, or else null.</summary>
    internal TimeSpan? ExplicitLoadTimeout { get; set; }

    /// <summary>The <see cref="NearCacheMinReadsPerSecond"/> if the application has set it, or else null.</summary>
    internal double? ExplicitMinReads { get; set; }

    /// <summary>The <see cref="MergeLoadsBy"/> that suits the keys, unless the application sets that.</summary>
    internal Func<CacheKey, string?>? DefaultMergeLoadsBy { get; set; }

    /// <summary>Whether each load is known to need a connection to a database.</summary>
    internal bool LoadsFromDatabase { get; set; }

    /// <summary>The name of the loader's origin in health messages, or null. It must contain no credentials.</summary>
    internal string? OriginName { get; set; }

    /// <summary>The hash of <see cref="OriginVersion"/>, which loaded entries store, or 0 for none.</summary>
    internal ulong OriginStamp { get; set; }

    /// <summary>The time to live of a written value whose writer specifies none, or null for no limit.</summary>
    internal TimeSpan? WrittenTimeToLive => TimeToLive == Timeout.InfiniteTimeSpan ? null : TimeToLive;

    /// <summary>The time to live of a loaded value whose loader specifies none, or null for no limit.</summary>
    internal TimeSpan? LoadedTimeToLive =>
        TimeToLive is null && RefreshAfter is null ? DefaultLoadedTimeToLive : WrittenTimeToLive;

    /// <summary>The name that the application uses: <see cref="Name"/> without the node's group prefix.</summary>
    internal string ShortName
    {
        get => field ?? Name;
        set;
    }

    /// <summary>The options that the application has not set, so that a server's defaults apply.</summary>
    internal InheritableOptions Unset { get; set; } = InheritableOptions.All;

    /// <summary>The values in the group that commits invalidate, whichever application has declared that.</summary>
    internal DependencyTracking Tracking { get; set; }

    /// <summary>Whether the declaring member has a loader, so that this node may get one too.</summary>
    internal bool HasLoaderElsewhere { get; set; }

    /// <summary>
    /// Is called when the application begins a read that can return a loaded value. It may return a callback for the
    /// result. Only a read of one whole entry calls that, and only if it succeeds.
    /// </summary>
    internal Func<Action<CacheEntry?>?>? BeginRead { get; set; }

    /// <summary>
    /// Receives the validator of a key's expired entry, or null, before the key is loaded. It returns
    /// <see cref="LoadResult.NotModified"/> with a lifetime, or null if the loader must run. It never throws.
    /// </summary>
    internal Func<string?, Task<LoadResult?>>? ConfirmValue { get; set; }

    /// <summary>Whether callers compute missing values themselves, as those of <c>HybridCache</c> do.</summary>
    internal bool IsReloadedByCallers { get; set; }

    /// <summary>
    /// Whether the group lacks its default replica on this node, because another member's declaration has none, or
    /// because this node is a client, which leaves the decision to the servers.
    /// </summary>
    internal bool IsDefaultReplicaWithheld { get; set; }

    internal ReplicaChoice ReplicaChoice => this switch
    {
        { _replicaCount: not null } => ReplicaChoice.Explicit,
        { HasDefaultReplica: true } => ReplicaChoice.OneByDefault,
        _ => ReplicaChoice.NoneByDefault,
    };

    /// <summary>Whether the group protects entries from eviction, and nobody has set its replica count.</summary>
    internal bool NeedsReplicaCount => _replicaCount is null && !AllowsDefaultReplica(EvictionScope);

    internal bool HasLoader => Loader is not null || BatchLoader is not null;

    internal bool MergesLoads => BatchLoader is not null && MergeLoadsBy is not null;

    /// <summary>Whether the loader has lowered the default of <see cref="MaxConcurrentLoads"/>.</summary>
    internal bool HasLowDefaultLimit => DefaultMaxConcurrentLoads < DefaultLoads;

    private int DefaultMaxConcurrentLoads => this switch
    {
        { MergesLoads: true } => DefaultMergedLoads,
        { LoadsFromDatabase: true } => DefaultDatabaseLoads,
        _ => DefaultLoads,
    };

    internal SlotSource SlotSource => GetSlotSource(Placement, UseHashTags);

    // Entries that exist nowhere else get a replica.
    private bool HasDefaultReplica => !HasLoader && !IsReloadedByCallers && AllowsDefaultReplica(EvictionScope);

    /// <summary>Returns a copy of these options. The copy shares the loader delegates.</summary>
    public GroupOptions Clone() => (GroupOptions)MemberwiseClone();

    /// <summary>Validates the options.</summary>
    /// <returns>One sentence per error, beginning with the option's name. Empty if the options are valid.</returns>
    public IReadOnlyList<string> Validate() => [.. FindErrors().Select(error => error.ToString())];

    /// <summary>
    /// Returns false if a group has unevictable entries. A replica would halve their space, and make writes fail.
    /// </summary>
    internal static bool AllowsDefaultReplica(EvictionScope scope) => scope is EvictionScope.All;

    internal static SlotSource GetSlotSource(GroupPlacement placement, bool usesHashTags)
    {
        if (placement is GroupPlacement.SingleOwner) return SlotSource.GroupName;
        return usesHashTags ? SlotSource.HashTag : SlotSource.WholeKey;
    }

    /// <summary>Takes another group's replica count, which stays a default if it is one there.</summary>
    internal void CopyReplicaCountFrom(GroupOptions other) => _replicaCount = other._replicaCount;

    internal List<OptionError> FindErrors()
    {
        List<OptionError> errors = [];
        TimeSpan zero = TimeSpan.Zero;
        var day = TimeSpan.FromDays(1);
        if (string.IsNullOrWhiteSpace(Name) || Name.Length > MaxNameLength)
        {
            errors.Add(new(nameof(Name), $"must have 1 to {MaxNameLength} characters, and not only spaces"));
        }

        if (Name?.EndsWith(SliceGroupSuffix, StringComparison.Ordinal) is true)
        {
            errors.Add(new(nameof(Name), $"must not end with '{SliceGroupSuffix}', which is reserved"));
        }

        if (StrictUtf8.GetValidationError(Name) is { } encodingError) errors.Add(new(nameof(Name), encodingError));
        Require(nameof(TimeToLive), WrittenTimeToLive, TimeToLive > zero, "greater than zero");
        Require(nameof(JitterRatio), JitterRatio, JitterRatio is >= 0 and <= MaxJitterRatio, "from 0 to 0.1");
        Require(nameof(TimeToIdle), TimeToIdle, TimeToIdle > zero, "greater than zero");
        Require(nameof(NotFoundTimeToLive), NotFoundTimeToLive, NotFoundTimeToLive >= zero, "zero or more");
        Require(nameof(LoadTimeout), LoadTimeout, LoadTimeout > zero && LoadTimeout <= day,
            "greater than zero and at most 24h");
        Require(nameof(MaxConcurrentLoads), MaxConcurrentLoads, MaxConcurrentLoads is >= 1 and <= ConcurrentLoadsLimit,
            $"from 1 to {ConcurrentLoadsLimit}");
        Require(nameof(RefreshAfter), RefreshAfter, RefreshAfter > zero && !(RefreshAfter >= WrittenTimeToLive),
            "greater than zero and less than the time to live");
        if (RefreshAfter is not null && !HasLoader) errors.Add(new(nameof(RefreshAfter), "needs a loader"));
        Require(nameof(StaleIfError), StaleIfError, StaleIfError >= zero, "zero or more");
        Require(nameof(StampedeTimeout), StampedeTimeout,
            StampedeTimeout >= TimeSpan.FromMilliseconds(100) && StampedeTimeout <= TimeSpan.FromMinutes(1),
            "from 100ms to 60s");
        Require(nameof(AuditRatio), AuditRatio, AuditRatio is >= 0 and <= 1, "from 0 to 1");
        Require(nameof(CapacityShare), CapacityShare, CapacityShare is > 0 and <= double.MaxValue, "greater than zero");
        Require(nameof(ReplicaCount), ReplicaCount, ReplicaCount is >= 0 and <= MaxReplicaCount,
            $"from 0 to {MaxReplicaCount}");
        Require(nameof(NearCacheMinReadsPerSecond), NearCacheMinReadsPerSecond, NearCacheMinReadsPerSecond >= 0,
            "zero or more");
        Require(nameof(RedisDatabase), RedisDatabase, RedisDatabase is >= 1 and < DatabaseNames.Count,
            $"from 1 to {DatabaseNames.Count - 1}");
        if (RedisDatabase is { } number && DatabaseNames.FindNumber(Name) is { } own && own != number)
        {
            errors.Add(new(nameof(RedisDatabase), $"must not be set, because this group is always database {own}"));
        }

        Require(nameof(Placement), Placement, Enum.IsDefined(Placement), "a defined placement");
        Require(nameof(Eviction), Eviction, Enum.IsDefined(Eviction), "a defined eviction policy");
        Require(nameof(EvictionScope), EvictionScope, Enum.IsDefined(EvictionScope), "a defined eviction scope");
        Require(nameof(MaxEntries), MaxEntries, MaxEntries >= 0, "zero or more");
        Require(nameof(MidpointOldPercent), MidpointOldPercent, MidpointOldPercent is >= 5 and <= 95, "from 5 to 95");
        Require(nameof(MidpointOldTime), MidpointOldTime, MidpointOldTime >= zero && MidpointOldTime <= day,
            "from 0s to 24h");
        return errors;

        // An option whose value is null is not set, and is therefore valid.
        void Require(string option, object? value, bool isValid, string requirement)
        {
            if (value is null || isValid) return;
            object shown = value is TimeSpan duration ? Quantity.FormatDuration(duration) : value;
            errors.Add(new(option, $"must be {requirement}, not {shown}"));
        }
    }

    private T MarkSet<T>(InheritableOptions option, T value)
    {
        Unset &= ~option;
        return value;
    }
}
