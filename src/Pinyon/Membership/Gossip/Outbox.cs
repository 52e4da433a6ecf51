using Pinyon.Membership.Gossip.Messages;

namespace Pinyon.Membership.Gossip;

/// <summary>
/// Collects the messages that one step of the gossip state machine produces, and piggybacks pending rumors on them.
/// </summary>
/// <param name="self">This node, as the sender of the messages.</param>
/// <param name="table">The member table of this node.</param>
/// <param name="rumors">The rumors that are still being spread.</param>
internal sealed class Outbox(GossipPeer self, MemberTable table, RumorQueue rumors)
{
    /// <summary>
    /// The byte budget for the rumors in one message, enough for more than a hundred. With this budget, 1,000 members
    /// that start at once discover each other in 6 s; with the 1.2 KB of a UDP datagram they would need 24 s.
    /// </summary>
    private const int RumorBytes = 8 << 10;

    /// <summary>The maximum size of the rumors in one message of a member table transfer, in bytes.</summary>
    private const int PartBytes = 32 << 10;

    private List<Outgoing> _messages = [];

    /// <summary>Returns the collected messages and empties the outbox.</summary>
    public IReadOnlyList<Outgoing> Take()
    {
        if (_messages.Count == 0) return [];
        List<Outgoing> taken = _messages;
        _messages = [];
        return taken;
    }

    public void Send(GossipPeer to, GossipKind kind, uint sequence = 0, string subject = "", bool afresh = false)
    {
        // If the receiver is considered suspect, dead or departed, put that rumor first so that the receiver can refute
        // it (Lifeguard's buddy system).
        List<Rumor> carried = table.Find(to.Name) is { State: not MemberState.Alive } accused ? [accused] : [];
        rumors.Take(carried, RumorBytes);
        if (kind is GossipKind.Rumors && carried.Count == 0) return;
        Add(to, new GossipMessage(kind) { Sequence = sequence, Subject = subject, Rumors = carried }, afresh);
    }

    /// <summary>
    /// Queues a message that contains only <paramref name="rumor"/>, regardless of how often that rumor has already
    /// been sent.
    /// </summary>
    public void Spread(GossipPeer to, Rumor rumor) =>
        Add(to, new GossipMessage(GossipKind.Rumors) { Rumors = [rumor] }, afresh: false);

    /// <summary>Queues the whole member table for sending, split into several messages if necessary.</summary>
    /// <remarks>
    /// Each message starts with the table's entry for the receiver's name. A new node therefore detects a name conflict
    /// from whichever message arrives first, before it announces itself.
    /// </remarks>
    /// <param name="to">The receiver.</param>
    /// <param name="last">
    /// The type of the last message. <see cref="GossipKind.PushPull"/> requests the receiver's table in return.
    /// </param>
    public void SendTable(GossipPeer to, GossipKind last)
    {
        Rumor? namesake = table.Find(to.Name);
        List<Rumor> part = Begin();
        int bytes = 0;
        foreach (Rumor rumor in table.All.Where(rumor => rumor != namesake))
        {
            int length = rumor.Bytes.Length;
            if (bytes + length > PartBytes)
            {
                Add(to, new GossipMessage(GossipKind.Push) { Rumors = part }, afresh: false);
                part = Begin();
                bytes = 0;
            }

            part.Add(rumor);
            bytes += length;
        }

        Add(to, new GossipMessage(last) { Rumors = part }, afresh: false);

        List<Rumor> Begin() => namesake is null ? [] : [namesake];
    }

    private void Add(GossipPeer to, GossipMessage message, bool afresh) => _messages.Add(
        new Outgoing(to, message with { From = self, Fingerprint = table.Fingerprint }, afresh));
}
