using System.Buffers.Binary;
using System.Text;
using Pinyon.Membership.Gossip.Messages;
using Pinyon.Routing;

namespace Pinyon.Membership.Gossip;

/// <summary>What this node believes of each member, itself included: of all rumors, those that beat the others.
/// </summary>
internal sealed class MemberTable
{
    /// <summary>Members beyond this number are not heard of: others could fill the memory with them.</summary>
    public const int MaxMembers = 10_000;

    private readonly Dictionary<string, Entry> _entries = new(StringComparer.Ordinal);
    private readonly List<Entry> _living = [];
    private readonly HashSet<Entry> _suspects = [];

    /// <summary>Members that are alive or suspect.</summary>
    public int Living => _living.Count;

    public bool HasSuspects => _suspects.Count > 0;

    /// <summary>The living members and their incarnations as one number, for comparison with other tables.</summary>
    public ulong Fingerprint { get; private set; }

    /// <summary>Grows with each change.</summary>
    public long Changes { get; private set; }

    /// <summary>When the set of the living changed last.</summary>
    public long ChangedAt { get; private set; }

    /// <summary>Members that counted as dead here and were not.</summary>
    public long FalseDeaths { get; private set; }

    public IEnumerable<Rumor> All => _entries.Values.Select(entry => entry.Rumor);

    /// <summary>The members that count as dead, the latest death first.</summary>
    public IEnumerable<Member> Dead =>
        Gone.Where(entry => entry.Rumor.State is MemberState.Dead).Select(entry => entry.Rumor.Member);

    private IEnumerable<Entry> Gone =>
        _entries.Values.Where(entry => entry.Place < 0).OrderByDescending(entry => entry.Since);

    public Rumor? Find(string name) => _entries.GetValueOrDefault(name)?.Rumor;

    /// <summary>Keeps a rumor if it beats what is known.</summary>
    /// <returns>Whether it was news, which others should hear.</returns>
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

    /// <summary>Whether a member has had time to refute what others say of it, or is not among the living.</summary>
    public bool MayBeDead(string name, long now) => !_entries.TryGetValue(name, out Entry? entry) || entry.Place < 0
        || (entry.Rumor.State is MemberState.Suspect && now - entry.Since >= GossipTimes.ProbeInterval);

    /// <summary>Suspects that did not refute in time.</summary>
    public IReadOnlyList<Rumor> FindOverdue(long now) => _suspects.Count == 0
        ? []
        : [.. _suspects.Where(entry => entry.Suspicion!.IsOver(now)).Select(entry => entry.Rumor)];

    /// <summary>Forgets members that died or left long ago, or that would leave no room for new ones.</summary>
    public void Forget(long now)
    {
        foreach ((int newer, Entry entry) in Gone.Index())
        {
            bool isOld = newer >= MaxMembers / 2 || now - entry.Since > GossipTimes.Remembered;
            if (isOld) _entries.Remove(entry.Rumor.Name);
        }
    }

    /// <summary>Living members at random, different ones.</summary>
    /// <param name="count">As many, or fewer if there are not that many.</param>
    /// <param name="random">Chance.</param>
    /// <param name="except">Names that are left out.</param>
    public List<Member> Pick(int count, Random random, params ReadOnlySpan<string> except)
    {
        List<Member> picked = [];
        for (int i = 0; i < _living.Count && picked.Count < count; i++)
        {
            Swap(i, random.Next(i, _living.Count));   // a shuffle, as far as it is needed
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
        Fingerprint ^= entry.Hash = HashOf(entry.Rumor);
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

        /// <summary>When the rumor was heard.</summary>
        public long Since { get; set; }

        public Suspicion? Suspicion { get; set; }

        /// <summary>Its part of the fingerprint.</summary>
        public ulong Hash { get; set; }

        /// <summary>Its place among the living; -1 = it is not one of them.</summary>
        public int Place { get; set; } = -1;
    }
}
