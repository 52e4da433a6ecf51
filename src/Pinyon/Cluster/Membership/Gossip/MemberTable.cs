using System.Buffers.Binary;
using System.Text;
using Pinyon.Membership.Gossip.Messages;

namespace Pinyon.Membership.Gossip;

/// <summary>
/// Stores this node's knowledge of every member, including itself. For each member name, it holds the
/// <see cref="Rumor"/> with the highest precedence received so far.
/// </summary>
internal sealed class MemberTable
{
    /// <summary>
    /// The maximum number of members in the table. Rumors about further members are ignored, so that other nodes cannot
    /// exhaust this node's memory.
    /// </summary>
    public const int MaxMembers = 10_000;

    private readonly Dictionary<string, Entry> _entries = new(StringComparer.Ordinal);
    private readonly List<Entry> _live = [];
    private readonly HashSet<Entry> _suspects = [];

    /// <summary>The number of members that are alive or suspect.</summary>
    public int LiveCount => _live.Count;

    public bool HasSuspects => _suspects.Count > 0;

    /// <summary>
    /// A checksum of the names and incarnations of the live members, by which two nodes compare their tables.
    /// </summary>
    public ulong Checksum { get; private set; }

    /// <summary>A counter that increases with every change to the table.</summary>
    public long ChangeCount { get; private set; }

    /// <summary>The time at which the checksum of the live members last changed, in milliseconds.</summary>
    public long ChangedAt { get; private set; }

    /// <summary>
    /// The number of times that a member marked as dead turned out to be alive without having restarted.
    /// </summary>
    public long FalseDeaths { get; private set; }

    public IEnumerable<Rumor> All => _entries.Values.Select(entry => entry.Rumor);

    /// <summary>The members that are marked as dead, most recent death first.</summary>
    public IEnumerable<Member> DeadMembers =>
        InactiveEntries.Where(entry => entry.Rumor.State is MemberState.Dead).Select(entry => entry.Rumor.Member);

    private IEnumerable<Entry> InactiveEntries =>
        _entries.Values.Where(entry => entry.LiveIndex < 0).OrderByDescending(entry => entry.UpdatedAt);

    public Rumor? Find(string name) => _entries.GetValueOrDefault(name)?.Rumor;

    /// <summary>
    /// Stores a rumor if it supersedes the known state of its member. If the rumor instead repeats a known suspicion,
    /// counts its accuser as a confirmation, which shortens the time until the member is declared dead.
    /// </summary>
    /// <returns>True if the rumor contained new information and should be spread to other members.</returns>
    public bool Apply(Rumor rumor, long now)
    {
        if (!_entries.TryGetValue(rumor.Name, out Entry? entry))
        {
            if (_entries.Count >= MaxMembers) return false;
            entry = _entries[rumor.Name] = new Entry(rumor);
        }
        else if (!rumor.Supersedes(entry.Rumor))
        {
            return rumor.IsEquivalentTo(entry.Rumor) && entry.Suspicion?.Confirm(rumor.Accuser) == true;
        }
        else if (entry.Rumor.State is MemberState.Dead && rumor.State is MemberState.Alive
            && rumor.Member.RunId == entry.Rumor.Member.RunId)
        {
            FalseDeaths++;
        }

        ulong before = Checksum;
        RemoveFromLive(entry);
        entry.Rumor = rumor;
        entry.UpdatedAt = now;
        if (rumor.Member.IsLive) AddToLive(entry, now);
        if (Checksum != before) ChangedAt = now;
        ChangeCount++;
        return true;
    }

    /// <summary>
    /// Returns whether a report of the member's death should be believed. It is believed if the member is unknown, dead
    /// or departed, or if the member has been suspect for at least one probe interval and so has had time to refute the
    /// suspicion.
    /// </summary>
    public bool MayBeDead(string name, long now)
    {
        if (!_entries.TryGetValue(name, out Entry? entry) || entry.LiveIndex < 0) return true;
        return entry.Rumor.State is MemberState.Suspect && now - entry.UpdatedAt >= GossipParameters.ProbeInterval;
    }

    /// <summary>Returns the suspect members whose suspicion timeout has expired without a refutation.</summary>
    public IReadOnlyList<Rumor> FindExpiredSuspects(long now) => _suspects.Count == 0
        ? []
        : [.. _suspects.Where(entry => entry.Suspicion!.IsExpired(now)).Select(entry => entry.Rumor)];

    /// <summary>
    /// Removes the members that died or left more than a day ago. Also removes the oldest such members if they occupy
    /// more than half of the table's capacity.
    /// </summary>
    public void Prune(long now)
    {
        foreach ((int index, Entry entry) in InactiveEntries.Index())
        {
            bool isOld = index >= MaxMembers / 2 || now - entry.UpdatedAt > GossipParameters.DeadMemberRetention;
            if (isOld) _entries.Remove(entry.Rumor.Name);
        }
    }

    /// <summary>Returns distinct live members, chosen at random.</summary>
    /// <param name="count">The maximum number of members to return.</param>
    /// <param name="random">The random number generator.</param>
    /// <param name="except">The names of members that must not be chosen.</param>
    public List<Member> PickRandom(int count, Random random, params ReadOnlySpan<string> except)
    {
        List<Member> picked = [];
        for (int i = 0; i < _live.Count && picked.Count < count; i++)
        {
            // Move a random remaining member to position i. This is a Fisher-Yates shuffle that stops when enough
            // members have been chosen.
            Swap(i, random.Next(i, _live.Count));
            Member member = _live[i].Rumor.Member;
            if (!except.Contains(member.Name)) picked.Add(member);
        }

        return picked;
    }

    private static ulong ComputeHash(Rumor rumor)
    {
        Span<byte> bytes = stackalloc byte[Encoding.UTF8.GetMaxByteCount(rumor.Name.Length) + sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, rumor.Incarnation);
        int length = Encoding.UTF8.GetBytes(rumor.Name, bytes[sizeof(ulong)..]);
        return StableHash.Of(bytes[..(sizeof(ulong) + length)]);
    }

    private void AddToLive(Entry entry, long now)
    {
        entry.LiveIndex = _live.Count;
        _live.Add(entry);
        entry.Hash = ComputeHash(entry.Rumor);
        Checksum ^= entry.Hash;
        if (entry.Rumor.State is not MemberState.Suspect) return;
        entry.Suspicion = new Suspicion(entry.Rumor.Accuser, LiveCount, now);
        _suspects.Add(entry);
    }

    private void RemoveFromLive(Entry entry)
    {
        entry.Suspicion = null;
        _suspects.Remove(entry);
        if (entry.LiveIndex < 0) return;
        Checksum ^= entry.Hash;
        Swap(entry.LiveIndex, _live.Count - 1);
        _live.RemoveAt(_live.Count - 1);
        entry.LiveIndex = -1;
    }

    private void Swap(int one, int other)
    {
        (_live[one], _live[other]) = (_live[other], _live[one]);
        _live[one].LiveIndex = one;
        _live[other].LiveIndex = other;
    }

    private sealed class Entry(Rumor rumor)
    {
        public Rumor Rumor { get; set; } = rumor;

        /// <summary>The time at which the entry's current rumor was stored, in milliseconds.</summary>
        public long UpdatedAt { get; set; }

        public Suspicion? Suspicion { get; set; }

        /// <summary>The hash of the member's name and incarnation, which is XORed into the table's checksum.</summary>
        public ulong Hash { get; set; }

        /// <summary>The entry's index in the list of live members, or -1 if the member is dead or has left.</summary>
        public int LiveIndex { get; set; } = -1;
    }
}
