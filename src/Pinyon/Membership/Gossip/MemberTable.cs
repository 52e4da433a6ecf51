using System.Buffers.Binary;
using System.Text;
using Pinyon.Membership.Gossip.Messages;
using Pinyon.Routing;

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
    private readonly List<Entry> _living = [];
    private readonly HashSet<Entry> _suspects = [];

    /// <summary>The number of members that are alive or suspect.</summary>
    public int Living => _living.Count;

    public bool HasSuspects => _suspects.Count > 0;

    /// <summary>
    /// A checksum of the names and incarnations of the live members, by which two nodes compare their tables.
    /// </summary>
    public ulong Fingerprint { get; private set; }

    /// <summary>A counter that increases with every change to the table.</summary>
    public long Changes { get; private set; }

    /// <summary>The time at which the checksum of the live members last changed, in milliseconds.</summary>
    public long ChangedAt { get; private set; }

    /// <summary>
    /// The number of times that a member marked as dead turned out to be alive without having restarted.
    /// </summary>
    public long FalseDeaths { get; private set; }

    public IEnumerable<Rumor> All => _entries.Values.Select(entry => entry.Rumor);

    /// <summary>The members that are marked as dead, most recent death first.</summary>
    public IEnumerable<Member> Dead =>
        Gone.Where(entry => entry.Rumor.State is MemberState.Dead).Select(entry => entry.Rumor.Member);

    private IEnumerable<Entry> Gone =>
        _entries.Values.Where(entry => entry.Place < 0).OrderByDescending(entry => entry.Since);

    public Rumor? Find(string name) => _entries.GetValueOrDefault(name)?.Rumor;

    /// <summary>
    /// Stores a rumor if it supersedes the known state of its member, or counts it as a confirmation if it repeats a
    /// suspicion.
    /// </summary>
    /// <returns>True if the rumor contained new information and should be spread to other members.</returns>
    public bool Learn(Rumor news, long now)
    {
        if (!_entries.TryGetValue(news.Name, out Entry? entry))
        {
            if (_entries.Count >= MaxMembers) return false;
            entry = _entries[news.Name] = new Entry(news);
        }
        else if (!news.Beats(entry.Rumor))
        {
            return news.Repeats(entry.Rumor) && entry.Suspicion?.Confirm(news.Accuser) == true;
        }
        else if (entry.Rumor.State is MemberState.Dead && news.State is MemberState.Alive
            && news.Member.Instance == entry.Rumor.Member.Instance)
        {
            FalseDeaths++;
        }

        ulong before = Fingerprint;
        Leave(entry);
        entry.Rumor = news;
        entry.Since = now;
        if (news.Member.IsLiving) Enter(entry, now);
        if (Fingerprint != before) ChangedAt = now;
        Changes++;
        return true;
    }

    /// <summary>
    /// Returns true if a report of the member's death is plausible: the member is unknown or not live, or has been
    /// suspect for at least one probe interval and so has had time to refute.
    /// </summary>
    public bool MayBeDead(string name, long now)
    {
        if (!_entries.TryGetValue(name, out Entry? entry) || entry.Place < 0) return true;
        return entry.Rumor.State is MemberState.Suspect && now - entry.Since >= GossipTimes.ProbeInterval;
    }

    /// <summary>Returns the suspect members whose suspicion timeout has expired without a refutation.</summary>
    public IReadOnlyList<Rumor> FindOverdue(long now) => _suspects.Count == 0
        ? []
        : [.. _suspects.Where(entry => entry.Suspicion!.IsOver(now)).Select(entry => entry.Rumor)];

    /// <summary>
    /// Removes the members that died or left more than a day ago. Also removes the oldest such members if they occupy
    /// more than half of the table's capacity.
    /// </summary>
    public void Forget(long now)
    {
        foreach ((int newer, Entry entry) in Gone.Index())
        {
            bool isOld = newer >= MaxMembers / 2 || now - entry.Since > GossipTimes.Remembered;
            if (isOld) _entries.Remove(entry.Rumor.Name);
        }
    }

    /// <summary>Returns distinct live members, chosen at random.</summary>
    /// <param name="count">The maximum number of members to return.</param>
    /// <param name="random">The random number generator.</param>
    /// <param name="except">The names of members that must not be chosen.</param>
    public List<Member> Pick(int count, Random random, params ReadOnlySpan<string> except)
    {
        List<Member> picked = [];
        for (int i = 0; i < _living.Count && picked.Count < count; i++)
        {
            // A partial Fisher-Yates shuffle, which stops when enough members have been chosen.
            Swap(i, random.Next(i, _living.Count));
            Member member = _living[i].Rumor.Member;
            if (!except.Contains(member.Name)) picked.Add(member);
        }

        return picked;
    }

    private static ulong HashOf(Rumor rumor)
    {
        Span<byte> bytes = stackalloc byte[Encoding.UTF8.GetMaxByteCount(rumor.Name.Length) + sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, rumor.Incarnation);
        int length = Encoding.UTF8.GetBytes(rumor.Name, bytes[sizeof(ulong)..]);
        return MemberHash.Of(bytes[..(sizeof(ulong) + length)]);
    }

    private void Enter(Entry entry, long now)
    {
        entry.Place = _living.Count;
        _living.Add(entry);
        entry.Hash = HashOf(entry.Rumor);
        Fingerprint ^= entry.Hash;
        if (entry.Rumor.State is not MemberState.Suspect) return;
        entry.Suspicion = new Suspicion(entry.Rumor.Accuser, Living, now);
        _suspects.Add(entry);
    }

    private void Leave(Entry entry)
    {
        entry.Suspicion = null;
        _suspects.Remove(entry);
        if (entry.Place < 0) return;
        Fingerprint ^= entry.Hash;
        Swap(entry.Place, _living.Count - 1);
        _living.RemoveAt(_living.Count - 1);
        entry.Place = -1;
    }

    private void Swap(int one, int other)
    {
        (_living[one], _living[other]) = (_living[other], _living[one]);
        _living[one].Place = one;
        _living[other].Place = other;
    }

    private sealed class Entry(Rumor rumor)
    {
        public Rumor Rumor { get; set; } = rumor;

        /// <summary>The time at which the entry's current rumor was stored, in milliseconds.</summary>
        public long Since { get; set; }

        public Suspicion? Suspicion { get; set; }

        /// <summary>The hash of the member's name and incarnation, which is XORed into the table's checksum.</summary>
        public ulong Hash { get; set; }

        /// <summary>The entry's index in the list of live members, or -1 if the member is dead or has left.</summary>
        public int Place { get; set; } = -1;
    }
}
