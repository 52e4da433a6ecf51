namespace Pinyon.Migration;

/// <summary>
/// Decides whether this node is cut off from most of its cluster, and therefore must not act as the cache. Use it under
/// the state machine's lock.
/// </summary>
/// <param name="minMembers">The number of members, including this node, below which no timeout ends the phase.</param>
/// <param name="minMembersOption">The name by which the node's host knows that setting.</param>
internal sealed class SeparationDetector(int minMembers, string minMembersOption)
{
    // The member list cannot be the base of a majority, because discovery soon removes silent members on both sides of
    // a cut. The base is instead the number of members that this node has last reached together, less those that have
    // left or exited. Exactly half is enough to serve, so that the survivor of two nodes does. A long silence counts
    // only below the minimum, where it keeps a node from serving alone after its links have failed one by one.
    //
    // As in Redis Cluster and Hazelcast, a node that is cut off serves nothing, not even updates of its own keys. It
    // never refuses connections, because members would take that for its exit, and update its keys at once.
    //
    //   Connected ──► CutOff ──► CatchingUp ──► Connected
    //             1          2              3
    //
    //   1  Silent members leave this node with fewer than half. This can also happen while it catches up.
    //      Discovery has the same effect while another node has this node's name, without any time limit.
    //   2  It has half again, or its time is up and it has its minimum. A killed container looks silent forever.
    //   3  The members that it reaches have answered a new round, and know of no other writes to its slots. Links
    //      return one by one, so a slot's other owner may be a member that this node does not reach yet.

    /// <summary>How long a silent member counts, and how long a node that has its minimum stays cut off.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    /// <summary>How long catching up waits for the other owners of this node's slots, which may never answer.</summary>
    private static readonly TimeSpan MergeTimeout = TimeSpan.FromSeconds(10);

    private readonly Dictionary<string, Silence> _silent = new(StringComparer.Ordinal);
    private HashSet<string> _reached = [];
    private Stage _stage;
    private long _deadline;

    private enum Stage
    {
        Connected,
        CutOff,
        CatchingUp,
    }

    public bool IsCutOff => _stage is not Stage.Connected;

    /// <inheritdoc cref="IDiscovery.ConflictingMember"/>
    public Member? ConflictingMember { get; private set; }

    /// <summary>A message that says why this node is cut off and what ends that, or null if it is not.</summary>
    public string? Reason => _stage switch
    {
        Stage.Connected => null,
        _ when ConflictingMember is { } other => NameConflictException.DescribeSeparation(other),
        Stage.CatchingUp => "This node was cut off from most of its cluster, and serves again when it has caught up.",
        _ => $"This node is cut off: it reaches {ReachedCount} of {ClusterSize} members. That ends when enough members "
            + "return, exit or join"
            + (HasMinimum
                ? $", or after {Timeout.TotalSeconds:0} s"
                : $". The node keeps waiting, because it is below {minMembersOption}")
            + $". Silent members: {string.Join(", ", _silent.Keys.Order(StringComparer.Ordinal))}.",
    };

    /// <summary>The members that this node waits for, or null unless it is cut off or below its minimum.</summary>
    public Separation? Separation => _silent.Count > 0 && (_stage is Stage.CutOff || !HasMinimum)
        ? new Separation(ClusterSize, [.. _silent.Keys])
        : null;

    private int ReachedCount => 1 + _reached.Count;

    private bool HasMinimum => ReachedCount >= minMembers;

    // A member that has joined in place of a silent one does not make the cluster larger.
    private int ClusterSize => _silent.Values.Where(each => !each.IsLong || !HasMinimum).ToList() is [_, ..] counted
        ? Math.Min(ReachedCount + counted.Count, counted.Max(each => each.Size))
        : ReachedCount;

    /// <summary>Returns whether <see cref="Update"/> is due although no member has changed.</summary>
    public bool IsDue(long now) => now >= _deadline && (_stage is Stage.CatchingUp || (IsCutOff && HasMinimum));

    /// <summary>Returns whether this node is cut off, and counts a member among the silent ones.</summary>
    public bool IsWaitingFor(string name) => IsCutOff && _silent.ContainsKey(name);

    /// <summary>Stops counting a member whose process has exited or completed a leave.</summary>
    public void OnEnded(string name)
    {
        _reached.Remove(name);
        _silent.Remove(name);
    }

    /// <summary>Counts the members, and starts the round in which this node catches up.</summary>
    public void Update(SlotStateMachine machine, Member? conflictingMember, long now)
    {
        CountMembers(machine, now);
        if ((conflictingMember ?? ConflictingMember) is not null) Enter(Stage.CutOff, now, Timeout);
        ConflictingMember = conflictingMember;
        if (conflictingMember is not null) return;

        bool isMinority = 2 * ReachedCount < ClusterSize;
        if (_stage is not Stage.CutOff && isMinority)
        {
            Enter(Stage.CutOff, now, Timeout);
        }
        else if (_stage is Stage.CutOff && (!isMinority || IsDue(now)))
        {
            if (isMinority) _silent.Clear();
            Enter(Stage.CatchingUp, now, MergeTimeout);
            machine.OnRoundRequested();
        }

        if (_stage is not Stage.CatchingUp || machine.IsInRound) return;
        if (IsDue(now) || (machine.HasAllWrites && !machine.Peers.Any(NamesOtherOwner))) _stage = Stage.Connected;

        bool NamesOtherOwner(PeerState peer) => peer.IsUp && peer.Status!.Superseded.Overlaps(machine.Owned);
    }

    private void CountMembers(SlotStateMachine machine, long now)
    {
        HashSet<string> reached = [];
        foreach (PeerState peer in machine.Peers)
        {
            if (peer.IsLeaving) OnEnded(peer.Name);
            else if (peer.IsUp) reached.Add(peer.Name);
        }

        foreach (string name in _reached.Where(name => !reached.Contains(name))) _silent[name] = new(now, ReachedCount);
        foreach ((string name, Silence silence) in _silent)
        {
            silence.IsLong |= !IsCutOff && now - silence.Since >= Timeout.TotalMilliseconds;
            bool isReplaced = 1 + reached.Count >= silence.Size;
            if (reached.Contains(name) || (silence.IsLong && (isReplaced || minMembers <= 1))) _silent.Remove(name);
        }

        _reached = reached;
    }

    private void Enter(Stage stage, long now, TimeSpan duration) =>
        (_stage, _deadline) = (stage, now + (long)duration.TotalMilliseconds);

    /// <summary>When a member fell silent, and how many members this node reached together with it.</summary>
    private sealed record Silence(long Since, int Size)
    {
        /// <summary>Whether the silence has outlasted the <see cref="Timeout"/> while this node served.</summary>
        public bool IsLong { get; set; }
    }
}

/// <summary>What a node lacks of its cluster, however long ago discovery has removed the silent members.</summary>
/// <param name="ClusterSize">The number of members that the node counts, including itself.</param>
/// <param name="SilentMembers">The names of the members that it no longer reaches.</param>
internal sealed record Separation(int ClusterSize, IReadOnlyList<string> SilentMembers);
