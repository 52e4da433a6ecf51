using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Text;

namespace Pinyon;

/// <summary>What a node needs to know to take part in a cluster.</summary>
public sealed class PinyonNodeOptions
{
    /// <summary>The group that a node has by default.</summary>
    public const string DefaultGroup = "default";

    /// <summary>Timers take at most 2^32 - 2 milliseconds: 49 days and 17 hours.</summary>
    internal static readonly TimeSpan MaxRequestTimeout = TimeSpan.FromDays(49);

    private static readonly TimeSpan LongestForReplicas = TimeSpan.FromSeconds(1);

    /// <summary>This node's name among the members.</summary>
    public required string Name { get; set; }

    /// <summary>The membership provider. By default, this node is the only member.</summary>
    internal IMembershipProvider Membership
    {
        get => field ?? new StaticMembership([new Member(Name, "127.0.0.1:7946")]);
        set;
    }

    /// <summary>The transport that connects to other members. A node that is the only member needs none.</summary>
    internal IPeerTransport Transport { get; set; } = new NullPeerTransport();

    /// <summary>
    /// Bytes for everything that this node keeps: entries, their keys, index and bookkeeping. Default 256 MB. Higher
    /// keeps more entries, at the expense of the rest of the process.
    /// </summary>
    public long MemoryBytes { get; set; } = 256L << 20;

    /// <summary>
    /// How long one request may take, including its hop to the owner; at most 49 days, default 3 s. Lower reports
    /// trouble sooner, at the expense of requests that would still have been answered.
    /// </summary>
    public TimeSpan RequestTimeout { get; set; } = TimeSpan.FromSeconds(3);

    /// <summary>
    /// The groups, with the same names on every member; they share the memory by their
    /// <see cref="GroupOptions.CapacityShare"/>. Default: one of plain keys and values, <c>default</c>.
    /// </summary>
    public IList<GroupOptions> Groups { get; set; } = [new GroupOptions { Name = DefaultGroup }];

    /// <summary>
    /// The node answers for none of its keys before <see cref="PinyonNode.JoinAsync"/>: others may have them. Default
    /// false, for the first nodes of a cluster.
    /// </summary>
    public bool WaitForJoin { get; set; }

    /// <summary>
    /// How many bytes of entries a second this node brings to others when members change, 1,024 or more; 0, the
    /// default: no limit. Lower leaves more to clients, at the expense of longer changes. Slots that go to a member
    /// that joins move at 32 MB a second at most for the first minute in any case.
    /// </summary>
    public long MigrationBytesPerSecond { get; set; }

    /// <summary>Where time comes from. Default: the system's clocks.</summary>
    public TimeProvider TimeProvider { get; set; } = TimeProvider.System;

    /// <summary>Where the node logs what becomes of its members. Default: nowhere.</summary>
    public ILoggerFactory LoggerFactory { get; set; } = NullLoggerFactory.Instance;

    /// <summary>Makes the meter <c>Pinyon</c>. Null, the default: the node makes its own.</summary>
    public IMeterFactory? MeterFactory { get; set; }

    /// <summary>
    /// How long a write waits for replicas. With its wait for holders of copies, it is over before its caller's time.
    /// </summary>
    internal TimeSpan ReplicaTimeout =>
        RequestTimeout / 3 < LongestForReplicas ? RequestTimeout / 3 : LongestForReplicas;

    /// <summary>Returns a copy of these options that has its own copy of each group's options.</summary>
    public PinyonNodeOptions Clone()
    {
        var copy = (PinyonNodeOptions)MemberwiseClone();

        // Nulls are preserved so that Validate can report them.
        copy.Groups = Groups?.Select(group => group?.Clone()!).ToList()!;
        return copy;
    }

    /// <summary>Says everything that is wrong, one sentence each, beginning with the option's name.</summary>
    /// <returns>An empty list if the options are good.</returns>
    public IReadOnlyList<string> Validate() => Validate(OptionFormatter.Default);

    /// <inheritdoc cref="Validate()"/>
    internal IReadOnlyList<string> Validate(OptionFormatter words)
    {
        List<string> faults = [];
        Check(Member.IsValidName(Name ?? ""), nameof(Name), $"must have 1 to {Member.MaxNameLength} characters, "
            + "not only spaces, and no half of a surrogate pair or U+FFFD among them");
        Check(TimeProvider is not null, nameof(TimeProvider), "must not be null");
        Check(LoggerFactory is not null, nameof(LoggerFactory), "must not be null");
        Check(RequestTimeout > TimeSpan.Zero,
            nameof(RequestTimeout), $"must be more than zero, and is {words.FormatDuration(RequestTimeout)}");
        Check(RequestTimeout <= MaxRequestTimeout, nameof(RequestTimeout), $"must be at most "
            + $"{MaxRequestTimeout.Days} days, the longest that timers take, and is {words.FormatDuration(RequestTimeout)}");
        Check(MigrationBytesPerSecond is 0 or >= 1024, nameof(MigrationBytesPerSecond),
            $"must be 0 for no limit or at least {words.FormatSize(1024)}, and is {words.FormatSize(MigrationBytesPerSecond)}");
        Check(Groups is not null, nameof(Groups), "must not be null");
        Check(Groups?.Any(group => group is null) is not true, nameof(Groups), "has a null in it");
        if (Groups?.All(group => group is not null) is true) AddFaultsOfGroups(faults, words);
        return faults;

        void Check(bool holds, string option, string fault)
        {
            if (!holds) faults.Add($"{words.FormatNodeOption(option)} {fault}.");
        }
    }

    private void AddFaultsOfGroups(List<string> faults, OptionFormatter words)
    {
        string groups = words.FormatNodeOption(nameof(Groups));
        if (Groups.Count == 0) faults.Add($"{groups} must have one at least.");
        faults.AddRange(Groups.CountBy(group => group.Name ?? "", StringComparer.Ordinal)
            .Where(group => group.Value > 1)
            .Select(group => $"{groups} names the group '{group.Key}' twice."));
        string[] ofGroups =
            [.. Groups.SelectMany(group => group.Validate(words).Select(fault => $"Group '{group.Name}': {fault}"))];
        faults.AddRange(ofGroups);
        double smallest = ofGroups.Length > 0 || Groups.Count == 0
            ? 1
            : Groups.Min(group => group.CapacityShare) / Groups.Sum(group => group.CapacityShare);
        if (MemoryBytes * smallest < StoreOptions.MinBudgetBytes)
        {
            string least = words.FormatMinSize((long)Math.Ceiling(StoreOptions.MinBudgetBytes / smallest));
            faults.Add($"{words.FormatNodeOption(nameof(MemoryBytes))} must be at least {least} for these groups, "
                + $"and is {words.FormatSize(MemoryBytes)}.");
        }
    }

    /// <summary>A group's part of the memory, by its share.</summary>
    internal long MemoryOf(GroupOptions group) =>
        (long)(MemoryBytes * (group.CapacityShare / Groups.Sum(each => each.CapacityShare)));
}
