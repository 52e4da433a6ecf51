using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Messages;
using Pinyon.Store;

namespace Pinyon.Advanced;

/// <summary>The options for creating a <see cref="PinyonNode"/> directly, without a host.</summary>
/// <remarks>The node copies the options when it is created, so later changes have no effect.</remarks>
public sealed class PinyonNodeOptions
{
    /// <summary>The name of the group that a node has if no groups are configured.</summary>
    public const string DefaultGroup = DatabaseNames.Default;

    /// <summary>The upper limit of <see cref="RequestTimeout"/>. Timers support 2^32 - 2 ms, or 49.7 days.</summary>
    internal static readonly TimeSpan MaxRequestTimeout = TimeSpan.FromDays(49);

    private static readonly TimeSpan MaxReplicaTimeout = TimeSpan.FromSeconds(1);

    /// <summary>The name of this node, 1 to 255 characters. It must be unique in the cluster.</summary>
    public required string Name { get; set; }

    /// <summary>The membership provider. By default, this node is the only member.</summary>
    internal IMembershipProvider Membership
    {
        get => field ?? new StaticMembership([new Member(Name, "127.0.0.1:7946")]);
        set;
    }

    /// <summary>The number of slot owners that the node must reach to join, and later to apply updates.</summary>
    internal int MinMembers { get; set; } = 1;

    /// <summary>How long updates of a silent member's keys are refused. Zero refuses none.</summary>
    internal TimeSpan UpdateFailoverTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>How long a starting node waits without progress for its replicas, before it is ready.</summary>
    internal TimeSpan MigrationTimeout { get; set; } = TimeSpan.FromSeconds(25);

    /// <summary>Makes the node a client, which ignores <see cref="Membership"/>. Null for a member.</summary>
    internal ClientNodeOptions? Client { get; set; }

    /// <summary>Whether the node is the standalone server, and not part of an application.</summary>
    internal bool IsServer { get; set; }

    /// <summary>Whether the node keeps copies of entries in a near cache or L1, and takes read leases.</summary>
    internal bool HasLocalCache { get; set; } = true;

    /// <summary>The prefix of the groups' names in the cluster, or null if the application has set none.</summary>
    internal string? GroupPrefix { get; set; }

    /// <summary>The application's name in warnings about shared groups. Empty for a server, or if unknown.</summary>
    internal string ApplicationName { get; set; } = "";

    /// <summary>A server's values for the <see cref="InheritableOptions"/>. Null in an application.</summary>
    internal GroupOptions? ClientGroupDefaults { get; set; }

    /// <summary>The transport that connects to other members. A node that is the only member needs none.</summary>
    internal IPeerTransport Transport { get; set; } = new NullPeerTransport();

    /// <summary>
    /// The memory budget in bytes for all groups together, including keys, indexes and bookkeeping. The default is a
    /// quarter of the memory that the .NET runtime leaves of the container's limit, and at most 256 MB.
    /// </summary>
    public long MemoryBytes { get; set; } = MemoryPlan.Embedded.EntryBytes;

    /// <summary>The limits that follow from the memory limit of the container or machine.</summary>
    internal MemoryPlan MemoryPlan { get; set; } = MemoryPlan.Embedded;

    /// <summary>
    /// The timeout of one cache operation, including the hop to the key's owner. The default is 3 seconds, and the
    /// maximum is 49 days. A shorter timeout reports failures sooner, but also fails slow requests that would succeed.
    /// A removal by tag or prefix has several rounds, and waits at least 10 seconds for a member that is slow.
    /// A read whose load is running waits up to <see cref="GroupOptions.LoadTimeout"/>.
    /// </summary>
    public TimeSpan RequestTimeout { get; set; } = TimeSpan.FromSeconds(3);

    /// <summary>
    /// The cache groups, which share the memory according to their <see cref="GroupOptions.CapacityShare"/>. The
    /// default is one group without a loader, named <c>default</c>.
    /// </summary>
    public IList<GroupOptions> Groups { get; set; } = [new GroupOptions { Name = DefaultGroup }];

    /// <summary>
    /// Whether the node waits for <see cref="PinyonNode.JoinAsync"/> before it serves its slots, because other members
    /// may still have their entries. The default is false, which suits the first nodes of a new cluster.
    /// </summary>
    public bool WaitForJoin { get; set; }

    /// <summary>
    /// The maximum rate, in bytes per second, at which this node migrates entries to other members. It must be at least
    /// 1,024, or 0 (the default) for no limit. Regardless of this option, migration to a joining member is limited to
    /// 32 MB per second during the first minute.
    /// </summary>
    public long MigrationBytesPerSecond { get; set; }

    /// <summary>
    /// Up to 32 globs, such as <c>product:*</c>, by which the analysis divides the keys of every group. The first match
    /// counts, and the patterns of all other keys are detected. Only these patterns become labels of metrics. Give all
    /// members and clients the same list.
    /// </summary>
    public IList<string> KeyPatterns { get; set; } = [];

    /// <summary>
    /// The clock by which entries expire. The default is <see cref="TimeProvider.System"/>. Timeouts and background
    /// work use the system's clock regardless of this option, except with the clock of a <c>VirtualCluster</c>.
    /// </summary>
    public TimeProvider TimeProvider { get; set; } = TimeProvider.System;

    /// <summary>Creates the node's logger. By default, nothing is logged.</summary>
    public ILoggerFactory LoggerFactory { get; set; } = NullLoggerFactory.Instance;

    /// <summary>Creates the meter named <c>Pinyon</c>. If null (the default), the node creates its own meter.</summary>
    public IMeterFactory? MeterFactory { get; set; }

    /// <summary>
    /// The function with which the node's host opens the peer port and joins the cluster, or null if the node's creator
    /// calls <see cref="PinyonNode.JoinAsync"/>. Every request that is made before the node has joined calls it.
    /// </summary>
    internal Func<Task>? Start { get; set; }

    /// <summary>The lifetime of the application whose writes wait for the join while it starts, or null.</summary>
    internal ApplicationLifetime? Application { get; set; }

    /// <summary>
    /// A function that takes an option's property name, and returns the name by which the node's host knows the option,
    /// such as a server's flag. Log messages use that name.
    /// </summary>
    internal Func<string, string> DescribeOption { get; set; } = static option => option;

    /// <summary>
    /// How long a write waits for replicas: one second, or a third of <see cref="RequestTimeout"/> if that is less, so
    /// that the write also has time to invalidate near caches before its caller times out.
    /// </summary>
    internal TimeSpan ReplicaTimeout => RequestTimeout / 3 < MaxReplicaTimeout ? RequestTimeout / 3 : MaxReplicaTimeout;

    /// <summary>Returns a copy of these options that has its own copy of each group's options.</summary>
    public PinyonNodeOptions Clone()
    {
        var copy = (PinyonNodeOptions)MemberwiseClone();

        // Copy each group's options. Keep a null list or a null element as it is, so that Validate can report it.
        copy.Groups = Groups?.Select(group => group?.Clone()!).ToList()!;
        copy.KeyPatterns = KeyPatterns?.ToList()!;
        return copy;
    }

    /// <summary>Validates the options of the node and of its groups.</summary>
    /// <returns>One sentence per error, beginning with the option's name. Empty if the options are valid.</returns>
    public IReadOnlyList<string> Validate() => [.. FindErrors().Select(error => error.ToString())];

    /// <summary>Renames the groups to their names in the cluster. Call this method once, on a valid copy.</summary>
    internal void ApplyGroupPrefix()
    {
        if (string.IsNullOrEmpty(GroupPrefix)) return;
        foreach (GroupOptions group in Groups)
        {
            group.ShortName = group.Name;
            group.Name = $"{GroupPrefix}.{group.Name}";
        }
    }

    internal List<OptionError> FindErrors()
    {
        List<OptionError> errors = [];
        Require(nameof(Name), Member.IsValidName(Name ?? ""), $"must have 1 to {Member.MaxNameLength} characters, "
            + "not only spaces, and no unpaired surrogate or U+FFFD");
        Require(nameof(MinMembers), MinMembers >= 1, $"must be 1 or more, not {MinMembers}");
        Require(nameof(UpdateFailoverTimeout),
            UpdateFailoverTimeout >= TimeSpan.Zero && UpdateFailoverTimeout <= TimeSpan.FromHours(1),
            $"must be from 0s to 1h, not {Quantity.FormatDuration(UpdateFailoverTimeout)}");
        Require(nameof(KeyPatterns), ConfiguredPatterns.AreValid(KeyPatterns), "must have at most "
            + $"{ConfiguredPatterns.MaxCount} patterns, each of 1 to {ConfiguredPatterns.MaxLength} characters");
        Require(nameof(TimeProvider), TimeProvider is not null, "must not be null");
        Require(nameof(LoggerFactory), LoggerFactory is not null, "must not be null");
        Require(nameof(RequestTimeout), RequestTimeout > TimeSpan.Zero && RequestTimeout <= MaxRequestTimeout,
            $"must be greater than zero and at most 49 days, not {Quantity.FormatDuration(RequestTimeout)}");
        Require(nameof(MigrationTimeout), MigrationTimeout >= TimeSpan.Zero && MigrationTimeout <= TimeSpan.FromDays(1),
            $"must be from 0s to 24h, not {Quantity.FormatDuration(MigrationTimeout)}");
        Require(nameof(MigrationBytesPerSecond), MigrationBytesPerSecond is 0 or >= 1024,
            $"must be 0 for no limit or at least 1KB, not {Quantity.FormatSize(MigrationBytesPerSecond)}");

        if (Groups is null) errors.Add(new(nameof(Groups), "must not be null"));
        else if (Groups.Count == 0) errors.Add(new(nameof(Groups), "must contain at least one group"));
        else if (Groups.Any(group => group is null)) errors.Add(new(nameof(Groups), "must not contain null"));
        else AddGroupErrors(errors);
        return errors;

        void Require(string option, bool isValid, string message)
        {
            if (!isValid) errors.Add(new(option, message));
        }
    }

    private string? FindPrefixError()
    {
        if (string.IsNullOrEmpty(GroupPrefix)) return null;
        if (!GroupPrefix.All(character => char.IsAsciiLetterOrDigit(character) || character is '-' or '_'))
        {
            return "must consist of ASCII letters, digits, hyphens and underscores";
        }

        return Groups.Any(group => GroupPrefix.Length + group.Name?.Length >= GroupOptions.MaxNameLength)
            ? $"is too long; with a dot and a group's name, it may have {GroupOptions.MaxNameLength} characters"
            : null;
    }

    private void AddGroupErrors(List<OptionError> errors)
    {
        if (FindPrefixError() is { } prefixError) errors.Add(new(nameof(GroupPrefix), prefixError));
        errors.AddRange(Groups.CountBy(group => group.Name ?? "", StringComparer.Ordinal)
            .Where(count => count.Value > 1)
            .Select(count => new OptionError(nameof(Groups), $"names the group '{count.Key}' twice")));
        errors.AddRange(
            from each in Groups
            let number = each.RedisDatabase ?? DatabaseNames.FindNumber(each.Name)
            where number > 0
            group $"'{each.Name}'" by number into names
            let distinct = names.Distinct(StringComparer.Ordinal).ToArray()
            where distinct.Length > 1
            select new OptionError(
                nameof(Groups),
                $"gives database {names.Key} to {string.Join(" and ", distinct)}; give each group its own number"));
        OptionError[] groupErrors =
            [.. Groups.SelectMany(group => group.FindErrors().Select(error => error with { Group = $"{group.Name}" }))];
        errors.AddRange(groupErrors);

        // Compute the smallest group's fraction of the memory, to check below that this group gets the minimum that an
        // entry store needs. If any group has errors, its share may be invalid, so use 1 and check only the total
        // memory.
        double smallestFraction = groupErrors.Length > 0
            ? 1
            : Groups.Min(group => group.CapacityShare) / Groups.Sum(group => group.CapacityShare);
        if (MemoryBytes * smallestFraction < StoreOptions.MinBudgetBytes)
        {
            long minBytes = (long)Math.Ceiling(StoreOptions.MinBudgetBytes / smallestFraction);
            string min = Quantity.FormatSizeRoundedUp(minBytes);
            string actual = Quantity.FormatSize(MemoryBytes);
            errors.Add(new(nameof(MemoryBytes), $"must be at least {min} for these groups, not {actual}"));
        }
    }
}
