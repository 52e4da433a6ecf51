namespace Pinyon.Messages;

/// <summary>
/// Supplies this node's group definitions to a transport, and receives those of other members. The transport sends
/// <see cref="Announcement"/> ahead of a request whenever the connection has not carried that instance yet, and the
/// receiver responds with its own announcement ahead of its reply.
/// </summary>
internal interface IGroupExchange
{
    /// <summary>This node's current announcement.</summary>
    GroupAnnouncement Announcement { get; }

    /// <summary>Records the announcement of another member. Must not block or throw.</summary>
    void Receive(GroupAnnouncement announcement);
}
