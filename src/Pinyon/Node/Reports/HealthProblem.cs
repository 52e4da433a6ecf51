namespace Pinyon.Reports;

// The pinyon command compiles this file too.

/// <summary>A degraded state of a member that an operator should investigate.</summary>
/// <param name="Code">The kind of problem. Newer versions may add codes to the constants of this type.</param>
/// <param name="Message">A description of the problem.</param>
internal sealed record HealthProblem(string Code, string Message)
{
    /// <summary>A node of another cluster has answered at a member's address.</summary>
    public const string ForeignNode = "foreign_node";

    /// <summary>A node of the cluster speaks a version of the peer protocol that the member does not.</summary>
    public const string IncompatibleMember = "incompatible_member";

    /// <summary>The member reaches fewer members than its configured minimum, or cannot discover them.</summary>
    public const string Membership = "membership";

    /// <summary>Silent members leave the member with less than half of its cluster, so it serves nothing.</summary>
    public const string CutOff = "cut_off";

    /// <summary>An application's removals have failed, and its node has not replayed them yet.</summary>
    public const string PendingRemovals = "pending_removals";

    /// <summary>Other members use a different member list.</summary>
    public const string RingMismatch = "ring_mismatch";

    /// <summary>The member's latest requests to some other members have failed.</summary>
    public const string UnreachableMembers = "unreachable_members";

    /// <summary>The member refuses updates, because their owner is silent, or it reaches too few members.</summary>
    public const string RefusedUpdates = "refused_updates";

    /// <summary>Members have failed recently, and are no longer listed. A diagnosis or analysis reports this.</summary>
    public const string LostMembers = "lost_members";

    /// <summary>The member that the message names keeps crashing. Only a diagnosis or analysis reports this.</summary>
    public const string CrashLoop = "crash_loop";

    /// <summary>The named member is back after a recent crash. Only a diagnosis or analysis reports this.</summary>
    public const string RestartedMember = "restarted_member";

    /// <summary>Some slots that the member serves have fewer replicas than a group asks for.</summary>
    public const string MissingReplicas = "missing_replicas";

    /// <summary>The origin of a group is failing, slow or overloaded.</summary>
    public const string Origin = "origin";

    /// <summary>The headers of a group's origin keep its values from being served from the cache.</summary>
    public const string UncachedOrigin = "uncached_origin";

    /// <summary>The loads from a group's origin succeed, but its responses suggest a wrong setting.</summary>
    public const string OriginQuirk = "origin_quirk";

    /// <summary>The member's groups differ from those of other members.</summary>
    public const string Groups = "groups";

    /// <summary>The member could not store replicated or migrated entries that are too large or unevictable.</summary>
    public const string UnstoredCopies = "unstored_copies";

    /// <summary>The member has dropped entries that may have been deleted during a member's outage.</summary>
    public const string DroppedEntries = "dropped_entries";

    /// <summary>The member rejects writes, because a group is full of entries that may not be evicted.</summary>
    public const string FullGroup = "full_group";

    /// <summary>A member, or the network between members, has delayed most pings for several seconds.</summary>
    public const string SlowMember = "slow_member";

    /// <summary>A connection limit of the member has refused a client within the last minute.</summary>
    public const string ConnectionLimit = "connection_limit";

    /// <summary>A thread that many requests share has made no progress for several seconds.</summary>
    public const string StuckThread = "stuck_thread";

    /// <summary>The member is a server that accepts clients from a network without tokens.</summary>
    public const string OpenAccess = "open_access";

    /// <summary>A file with credentials or members has changed, and the server cannot use all of it.</summary>
    public const string UnusableFile = "unusable_file";

    /// <summary>A server's configuration has a change that takes effect only after a restart.</summary>
    public const string NeedsRestart = "needs_restart";

    /// <summary>The affected group, if only readers of that group may see the message.</summary>
    public string? Group { get; init; }

    /// <summary>What to do about this problem, if that is more specific than <see cref="GetFix"/>.</summary>
    public string? Advice { get; init; }

    /// <summary>Whether this problem makes requests fail, although others of its kind need not.</summary>
    public bool FailsRequests { get; init; }

    /// <summary>Returns whether this problem makes requests fail.</summary>
    public bool IsSevere() => FailsRequests || GetSeverity(Code) > 0;

    /// <summary>Returns 0 if requests succeed despite a problem, and a higher number the more of them fail.</summary>
    public static int GetSeverity(string code) => code switch
    {
        CutOff => 3,
        StuckThread => 2,
        RefusedUpdates or FullGroup => 1,
        _ => 0,
    };

    /// <summary>Returns what an operator should do about a kind of problem.</summary>
    public static string GetFix(string code) => code switch
    {
        ForeignNode => "Correct the address in the member list, or give all members the same --cluster.",
        IncompatibleMember => "Stop that node, and start it with this release, the previous one or the next one.",
        Membership =>
            "Check whether the missing members have exited or are frozen, or correct --min-members and the settings "
            + "that find members.",
        CutOff => "Restore its network, kill the members that are frozen, or start members in place of lost hosts.",
        RingMismatch =>
            "If a member is joining or leaving, run the command again. Otherwise give every node the same members, "
            + "weights and zones; 'pinyon members --node URL' shows a node's list.",
        LostMembers =>
            "Check why they failed, and restart or replace them. Their entries without a replica are missing. This "
            + "warning ends after ten minutes, unless a node still waits for them.",
        CrashLoop =>
            "Read the exit code and the log of its previous run. Look for an out-of-memory kill, a failed liveness "
            + "probe, or a deployment that kills it without SIGTERM. Each crash loses its entries without a replica.",
        RestartedMember =>
            "Read the exit code and the log of its previous run, and write the missing keys again, unless a loader "
            + "does. A replica prevents such a loss. This message ends after ten minutes.",
        PendingRemovals => "Restore its connection to the cluster. If it stops first, clear its groups.",
        MissingReplicas =>
            "Bring back the members that are down, and stop no other until the replicas are back. If the replicas do "
            + "not fit, add memory or members, or delete entries.",
        Origin => "Read the logs of the origin and the members. On a server, --check tests the group's settings.",
        UncachedOrigin =>
            "Make the origin send a max-age, or set the option that the message names. To accept the origin's headers "
            + "without this warning, set override-cache-headers=off.",
        OriginQuirk => "Change the group's settings or its origin, as the message says.",
        Groups => "Give all members the same group settings, and restart the members that have old ones.",
        UnstoredCopies => "Raise --memory on the affected members, and write the lost entries again.",
        DroppedEntries =>
            "Restore the missing keys, and look in the logs for a member that was paused or cut off. This warning ends "
            + "after ten minutes.",
        FullGroup => "Delete keys, raise --memory or the group's own limit, add nodes, or change --eviction-scope.",
        UnreachableMembers => "Check whether a member has exited or is frozen, and check the network.",
        RefusedUpdates =>
            "If this lasts, restore the network, kill a frozen process, or start another member in place of a lost "
            + "host.",
        SlowMember => "Check CPU load and limit, swapping and network. Replace a single member that stays slow.",
        ConnectionLimit => "Look for clients that leak connections, or raise the limit that the message names.",
        StuckThread => "Take a dump of the process for a bug report, and restart the member.",
        OpenAccess => "Create tokens with 'pinyon-server --new-token', and give all members --tokens.",
        UnusableFile => "Correct the file. The member reloads it within three seconds.",
        NeedsRestart => "Restart the affected members one at a time, or undo the change.",
        _ => "See the log of the affected members.",
    };
}
