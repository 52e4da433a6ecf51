using Pinyon.Text;

namespace Pinyon;

/// <summary>What a group is: where its values come from, how long they stay, and how much it may hold.</summary>
/// <remarks>Members may run with different options of one group; an entry follows those of its owner.</remarks>
public sealed class GroupOptions
{
    private const int MaxName = 255;

    private const double MaxJitter = 0.10;

    private const int MaxReplicas = 3;

    private const int MaxLoads = 10_000;

    /// <summary>The group's name, the same on every member: 1 to 255 characters.</summary>
    public required string Name { get; set; }

    /// <summary>
    /// Gets the value of a missing key. Null, the default, with no <see cref="BatchLoader"/> either: a group of plain
    /// keys and values, in which a missing key is missing.
    /// </summary>
    public CacheLoader? Loader { get; set; }

    /// <summary>
    /// Gets the values of many missing keys in one call. With <see cref="Loader"/> beside it, that one loads single
    /// keys. Null, the default: many keys are loaded side by side.
    /// </summary>
    public BatchCacheLoader? BatchLoader { get; set; }

    /// <summary>
    /// How long an entry may be returned that does not say so itself; null, the default: until it is evicted. Higher
    /// loads less often, at the expense of values that have changed at their origin.
    /// </summary>
    public TimeSpan? TimeToLive { get; set; }

    /// <summary>
    /// By how much the group's own times are shortened at random, 0 to 0.10, which is also the default: what was kept
    /// together shall not expire together. Higher spreads the loads more, at the expense of some hits.
    /// </summary>
    public double JitterRatio { get; set; } = MaxJitter;

    /// <summary>
    /// How long an entry lives after its last touch, if it does not say so itself; null, the default: as long as its
    /// time to live.
    /// </summary>
    public TimeSpan? TimeToIdle { get; set; }

    /// <summary>
    /// How long it is remembered that a key has no value; default 5 s, zero: not at all. Higher spares the origin
    /// questions for what it does not have, at the expense of noticing later that it has.
    /// </summary>
    public TimeSpan NotFoundTimeToLive { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long a call of the loader may take, whatever its callers can wait; default 10 s. Higher lets slow loads
    /// succeed for patient callers, at the expense of places that hanging ones hold (<see cref="MaxConcurrentLoads"/>).
    /// </summary>
    public TimeSpan LoadTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// How many calls of the loader run at a time on this node, 1 to 10,000; default 256. The others wait their turn.
    /// A loader that blocks has a thread of its own for each. Lower protects the origin, at the expense of callers that
    /// get <see cref="CacheFailure.Busy"/>.
    /// </summary>
    public int MaxConcurrentLoads { get; set; } = 256;

    /// <summary>
    /// The age at which a loaded value is loaded anew in the background when it is asked for, while the old one serves;
    /// less than the time to live. Null, the default: never. Lower keeps values fresher, at the expense of more loads.
    /// </summary>
    public TimeSpan? RefreshAfter { get; set; }

    /// <summary>
    /// How long beyond its time to live a loaded value still serves if it cannot be loaded anew; default zero. Higher
    /// outlasts a longer failure of the origin, at the expense of returning values that are that much older.
    /// </summary>
    public TimeSpan StaleIfError { get; set; }

    /// <summary>
    /// The group's share of the node's memory against the shares of the other groups, above 0; default 1. Higher keeps
    /// more of this group, at the expense of the others.
    /// </summary>
    public double CapacityShare { get; set; } = 1;

    /// <summary>
    /// How many further members keep every entry besides its owner, 0 to 3, as far as there are so many; default 0.
    /// They answer reads while the owner cannot be reached. Higher outlasts the loss of more members, at the expense of
    /// as much memory again for each, of a call to each for a write, and of a second that a write waits for one that is
    /// silent: then it is acknowledged without it, and <see cref="ReplicaStatistics.Skipped"/> counts that.
    /// </summary>
    public int ReplicaCount { get; set; }

    /// <summary>
    /// Whether a write is acknowledged when its replicas have it, the default, or as soon as its owner has. False saves
    /// writers a round trip, at the expense of the last writes of an owner that is killed: older values are back then.
    /// </summary>
    public bool WaitForReplicas { get; set; } = true;

    /// <summary>
    /// Whether nodes keep copies of keys that are read often, to answer without asking their owner; a write ends them
    /// before it is acknowledged. Default: yes. This sets an eighth of the group's memory aside for copies and a
    /// sixty-fourth to remember the holders, in a cluster of one too, and writes of copied keys wait for them.
    /// </summary>
    public bool EnableNearCache { get; set; } = true;

    /// <summary>
    /// How often a key must be read per second, at its owner, for others to keep copies of it; default 100, zero: all
    /// keys that are read. A hundred reads cost the owner less than a thousandth of a core; a copy costs it one in ten
    /// seconds, and a call for each write. Lower spares more reads, at the expense of writes that wait for holders.
    /// </summary>
    public double NearCacheMinReadsPerSecond { get; set; } = 100;

    /// <summary>Which entries are evicted when the group's share is full; default w-tinylfu.</summary>
    public EvictionPolicyKind Eviction { get; set; } = EvictionPolicyKind.WTinyLfu;

    /// <summary>
    /// The most entries that this node keeps of the group, replicas and known absences included, hot copies not; 0, the
    /// default: as many as fit its share. Lower evicts earlier, at the expense of memory that stays unused.
    /// </summary>
    public int MaxEntries { get; set; }

    /// <inheritdoc cref="Store.StoreOptions.MidpointOldPercent"/>
    public int MidpointOldPercent { get; set; } = 37;

    /// <inheritdoc cref="Store.StoreOptions.MidpointOldTime"/>
    public TimeSpan MidpointOldTime { get; set; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Where the loader runs. Null, the default: on threads of its own. A simulation has all that runs in one place.
    /// </summary>
    internal TaskScheduler? LoadScheduler { get; set; }

    internal bool HasLoader => Loader is not null || BatchLoader is not null;

    /// <summary>Returns a copy of these options. The copy shares the loader delegates.</summary>
    public GroupOptions Clone() => (GroupOptions)MemberwiseClone();

    /// <summary>Says everything that is wrong, one sentence each, beginning with the option's name.</summary>
    /// <returns>An empty list if the options are good.</returns>
    public IReadOnlyList<string> Validate() => Validate(OptionFormatter.Default);

    /// <inheritdoc cref="Validate()"/>
    internal IReadOnlyList<string> Validate(OptionFormatter words)
    {
        List<string> faults = [];
        Check(Name is { Length: >= 1 and <= MaxName } && !string.IsNullOrWhiteSpace(Name),
            nameof(Name), $"must have 1 to {MaxName} characters, and not only spaces");
        Check(StrictUtf8.GetValidationError(Name) is null, nameof(Name), $"{StrictUtf8.GetValidationError(Name)}");
        CheckTime(TimeToLive is null || TimeToLive > TimeSpan.Zero,
            nameof(TimeToLive), "must be more than zero", TimeToLive);
        Check(JitterRatio is >= 0 and <= MaxJitter,
            nameof(JitterRatio), $"must be 0 to {MaxJitter:0.00}, and is {JitterRatio}");
        CheckTime(TimeToIdle is null || TimeToIdle > TimeSpan.Zero,
            nameof(TimeToIdle), "must be more than zero", TimeToIdle);
        CheckTime(NotFoundTimeToLive >= TimeSpan.Zero,
            nameof(NotFoundTimeToLive), "must not be negative", NotFoundTimeToLive);
        CheckTime(LoadTimeout > TimeSpan.Zero && LoadTimeout <= TimeSpan.FromDays(1),
            nameof(LoadTimeout), "must be more than zero and at most a day", LoadTimeout);
        Check(MaxConcurrentLoads is >= 1 and <= MaxLoads,
            nameof(MaxConcurrentLoads), $"must be 1 to {MaxLoads}, and is {MaxConcurrentLoads}");
        CheckTime(RefreshAfter is null || (RefreshAfter > TimeSpan.Zero && !(RefreshAfter >= TimeToLive)),
            nameof(RefreshAfter), $"must be above zero and below {words.FormatGroupOption(nameof(TimeToLive))}", RefreshAfter);
        Check(RefreshAfter is null || HasLoader, nameof(RefreshAfter), "needs a loader");
        CheckTime(StaleIfError >= TimeSpan.Zero, nameof(StaleIfError), "must not be negative", StaleIfError);
        Check(CapacityShare > 0 && double.IsFinite(CapacityShare),
            nameof(CapacityShare), $"must be more than zero, and is {CapacityShare}");
        Check(ReplicaCount is >= 0 and <= MaxReplicas,
            nameof(ReplicaCount), $"must be 0 to {MaxReplicas}, and is {ReplicaCount}");
        Check(NearCacheMinReadsPerSecond >= 0,
            nameof(NearCacheMinReadsPerSecond), $"must not be negative, and is {NearCacheMinReadsPerSecond}");
        Check(Enum.IsDefined(Eviction), nameof(Eviction), $"is no policy: {(int)Eviction}");
        Check(MaxEntries >= 0, nameof(MaxEntries), $"must not be negative, and is {MaxEntries}");
        Check(MidpointOldPercent is >= 5 and <= 95,
            nameof(MidpointOldPercent), $"must be 5 to 95, and is {MidpointOldPercent}");
        CheckTime(MidpointOldTime >= TimeSpan.Zero && MidpointOldTime <= TimeSpan.FromDays(1),
            nameof(MidpointOldTime), "must be zero to a day", MidpointOldTime);
        return faults;

        void Check(bool holds, string option, string fault)
        {
            if (!holds) faults.Add($"{words.FormatGroupOption(option)} {fault}.");
        }

        void CheckTime(bool holds, string option, string rule, TimeSpan? time) =>
            Check(holds, option, $"{rule}, and is {words.FormatDuration(time.GetValueOrDefault())}");
    }
}
