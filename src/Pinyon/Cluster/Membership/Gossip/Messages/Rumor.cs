namespace Pinyon.Membership.Gossip.Messages;

/// <summary>A claim about the state of one member (alive, suspect, dead or left) that is spread by gossip.</summary>
/// <param name="member">The member, with the state that the rumor claims for it.</param>
/// <param name="incarnation">
/// The member's incarnation number. Of two rumors about a member, the one with the higher number wins. Only the member
/// itself increases the number, to refute a rumor. The number starts at the wall clock in milliseconds, so that a
/// restarted member supersedes the rumors about its earlier process.
/// </param>
/// <param name="accuser">For a suspect member, the name of the member that could not reach it. Empty otherwise.</param>
internal sealed class Rumor(Member member, ulong incarnation, string accuser = "")
{
    private byte[]? _bytes;

    public Member Member => member;

    public ulong Incarnation => incarnation;

    public string Accuser => accuser;

    /// <summary>The rumor in wire format. It is encoded once and cached, because a rumor is sent many times.</summary>
    public byte[] Bytes => _bytes ??= GossipCodec.Write(this);

    public string Name => Member.Name;

    public MemberState State => Member.State;

    /// <summary>
    /// Returns true if this rumor supersedes another rumor about the same member, comparing incarnation, run ID and
    /// state in that order. The order is total, so all members converge regardless of the order in which rumors arrive.
    /// </summary>
    public bool Supersedes(Rumor other) => Compare(other) > 0;

    /// <summary>
    /// Returns true if both rumors have the same incarnation, run ID and state. Their accusers may differ.
    /// </summary>
    public bool IsEquivalentTo(Rumor other) => Compare(other) == 0;

    /// <summary>Returns a rumor about the same member and incarnation, with a different state.</summary>
    public Rumor WithState(MemberState state, string accuser = "") =>
        new(Member with { State = state }, Incarnation, accuser);

    private int Compare(Rumor other) =>
        (Incarnation, Member.RunId, State).CompareTo((other.Incarnation, other.Member.RunId, other.State));
}
