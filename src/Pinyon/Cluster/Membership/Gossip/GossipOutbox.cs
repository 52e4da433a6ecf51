using Pinyon.Membership.Gossip.Messages;

namespace Pinyon.Membership.Gossip;

/// <summary>
/// Collects the messages that one step of the gossip state machine produces, and piggybacks pending rumors on them.
/// </summary>
/// <param name="self">This node, as the sender of the messages.</param>
/// <param name="identity">The identity of this node's cluster, which every message carries.</param>
/// <param name="table">The member table of this node.</param>
/// <param name="rumors">The rumors that are still being spread.</param>
internal sealed class GossipOutbox(GossipPeer self, ClusterIdentity identity, MemberTable table, RumorQueue rumors)
{
    /// <summary>
    /// The maximum total size of the rumors in one gossip message, in bytes, which is enough for more than a hundred
    /// rumors. With this size, 1,000 members that start at once discover each other in 6 s; with the 1.2 KB of a UDP
    /// datagram they would need 24 s.
    /// </summary>
    private const int MaxRumorBytes = 8 << 10;

    /// <summary>
    /// The maximum total size of the rumors in one message when the whole member table is sent, in bytes. A larger
    /// table is split into several messages.
    /// </summary>
    private const int MaxTableChunkBytes = 32 << 10;

    private List<OutgoingGossip> _messages = [];

    /// <summary>Returns the collected messages and empties the outbox.</summary>
    public IReadOnlyList<OutgoingGossip> Drain()
    {
        if (_messages.Count == 0) return [];
        List<OutgoingGossip> messages = _messages;
        _messages = [];
        return messages;
    }

    public void Send(
        GossipPeer to, GossipMessageType kind, uint sequence = 0, string subject = "", bool useNewConnection = false)
    {
        // If this node considers the receiver suspect, dead or departed, always include the rumor that says so. The
        // receiver then learns of the rumor and can refute it (Lifeguard's buddy system).
        List<Rumor> piggybacked = table.Find(to.Name) is { State: not MemberState.Alive } aboutReceiver
            ? [aboutReceiver]
            : [];
        rumors.FillMessage(piggybacked, MaxRumorBytes);
        if (kind is GossipMessageType.Rumors && piggybacked.Count == 0) return;
        Add(
            to,
            new GossipMessage(kind) { Sequence = sequence, Subject = subject, Rumors = piggybacked },
            useNewConnection);
    }

    /// <summary>
    /// Queues a message that contains only <paramref name="rumor"/>, regardless of how often that rumor has already
    /// been sent.
    /// </summary>
    public void SendRumor(GossipPeer to, Rumor rumor) =>
        Add(to, new GossipMessage(GossipMessageType.Rumors) { Rumors = [rumor] }, useNewConnection: false);

    /// <summary>Queues a message for a node that may be in another cluster, without piggybacked rumors.</summary>
    public void SendWithoutGossip(GossipPeer to, GossipMessage message) => Add(to, message, useNewConnection: false);

    /// <summary>Queues the whole member table for sending, split into several messages if necessary.</summary>
    /// <remarks>
    /// Each message starts with the table's entry for the receiver's name. A new node therefore detects a name conflict
    /// from whichever message arrives first, before it announces itself.
    /// </remarks>
    /// <param name="to">The receiver.</param>
    /// <param name="lastKind">
    /// The type of the last message. <see cref="GossipMessageType.PushPull"/> requests the receiver's table in return.
    /// </param>
    public void SendTable(GossipPeer to, GossipMessageType lastKind)
    {
        Rumor? receiverEntry = table.Find(to.Name);
        List<Rumor> chunk = StartChunk();
        int bytes = 0;
        foreach (Rumor rumor in table.All.Where(rumor => rumor != receiverEntry))
        {
            int length = rumor.Bytes.Length;
            if (bytes + length > MaxTableChunkBytes)
            {
                Add(to, new GossipMessage(GossipMessageType.Push) { Rumors = chunk }, useNewConnection: false);
                chunk = StartChunk();
                bytes = 0;
            }

            chunk.Add(rumor);
            bytes += length;
        }

        Add(to, new GossipMessage(lastKind) { Rumors = chunk }, useNewConnection: false);

        List<Rumor> StartChunk() => receiverEntry is null ? [] : [receiverEntry];
    }

    private void Add(GossipPeer to, GossipMessage message, bool useNewConnection)
    {
        message = message with
        {
            From = self,
            ClusterId = identity.Id,
            Facts = message.Facts | identity.Facts,
            TableChecksum = table.Checksum,
        };
        _messages.Add(new OutgoingGossip(to, message, useNewConnection));
    }
}

/// <summary>A gossip message that is ready to be sent, with its receiver.</summary>
/// <param name="To">The receiver.</param>
/// <param name="Message">The message to send.</param>
/// <param name="UseNewConnection">
/// True to send over a new connection, because the existing one may have broken without an error.
/// </param>
internal readonly record struct OutgoingGossip(GossipPeer To, GossipMessage Message, bool UseNewConnection = false);
