namespace Pinyon.Messages;

/// <summary>
/// Supplies this node's group definitions to a transport, and receives those of other members. The transport sends
/// <see cref="Announcement"/> ahead of a request whenever the connection has not carried that instance yet, and the
/// receiver responds with its own announcement ahead of its reply. The receiver sends a changed announcement ahead of
/// its next reply too, so a reply never arrives before the news of a group that existed when its request did.
/// </summary>
internal interface IGroupExchange
{
    /// <summary>This node's current announcement.</summary>
    GroupAnnouncement Announcement { get; }

    /// <summary>
    /// The invalidation watermarks of all groups. Members exchange them whenever they connect, so that a member applies
    /// the clears that it has missed. It is safe to apply a watermark late or more than once.
    /// </summary>
    IEnumerable<GroupWatermarks> Watermarks { get; }

    /// <summary>Records the announcement of another member. Must not block or throw.</summary>
    void Receive(GroupAnnouncement announcement);

    /// <summary>Applies a member's watermarks, unless this node lacks their group. Must not block or throw.</summary>
    void Raise(GroupWatermarks watermarks);
}
