using Microsoft.Extensions.Logging;

namespace Pinyon.Observation;

/// <summary>What a node logs. Event ids are stable: docs/operations/observation.md lists them.</summary>
internal static partial class NodeLog
{
    [LoggerMessage(1, LogLevel.Information, "Members: {Members}, ring {Ring:x16}. New: {Came}.")]
    public static partial void MembersCame(ILogger logger, int members, ulong ring, string came);

    [LoggerMessage(8, LogLevel.Information, "Members: {Members}, ring {Ring:x16}. Gone: {Left}.")]
    public static partial void MembersLeft(ILogger logger, int members, ulong ring, string left);

    [LoggerMessage(2, LogLevel.Information, "Member {Member} at {Address} answers.")]
    public static partial void LinkOpened(ILogger logger, string member, string address);

    [LoggerMessage(3, LogLevel.Warning, "Member {Member} at {Address} {Reason}. The next member answers in its place.")]
    public static partial void LinkDown(ILogger logger, string member, string address, string reason);

    [LoggerMessage(4, LogLevel.Warning, "The source of members failed; the members stay as they are.")]
    public static partial void MembershipFailed(ILogger logger, Exception fault);

    [LoggerMessage(5, LogLevel.Warning, "Leases that ended while copies under them were being read: {Count}.")]
    public static partial void LeasesLost(ILogger logger, long count);

    [LoggerMessage(6, LogLevel.Warning,
        "A member's clock is more than a minute ahead of this machine's: check both.")]
    public static partial void ClockAhead(ILogger logger);

    [LoggerMessage(7, LogLevel.Information, "Group {Group} has {Bytes:N0} bytes of memory.")]
    public static partial void GroupMemory(ILogger logger, string group, long bytes);

    [LoggerMessage(10, LogLevel.Warning,
        "Other nodes have used another list of members for 10 s. Reads can be stale: give every node the same list.")]
    public static partial void OtherRings(ILogger logger);

    [LoggerMessage(11, LogLevel.Warning, "Calls to other members that brought no answer: {Count}.")]
    public static partial void PeerErrors(ILogger logger, long count);

    [LoggerMessage(12, LogLevel.Warning, "Writes refused because they came after their own deadline: {Count}.")]
    public static partial void Late(ILogger logger, long count);

    [LoggerMessage(14, LogLevel.Warning,
        "Large messages that timed out waiting for the message budget: {Count}. Raise MaxInFlightBytes.")]
    public static partial void NoRoom(ILogger logger, long count);

    [LoggerMessage(18, LogLevel.Information, "Bringing {Slots} slots to {Member}.")]
    public static partial void SlotsLeaving(ILogger logger, int slots, string member);

    [LoggerMessage(19, LogLevel.Information,
        "{Member} has {Slots} slots of this node now: {Entries:N0} entries, {Bytes:N0} bytes.")]
    public static partial void SlotsGiven(ILogger logger, int slots, string member, long entries, long bytes);

    [LoggerMessage(20, LogLevel.Information,
        "{Member} has the replicas of {Slots} slots now: {Entries:N0} entries, {Bytes:N0} bytes.")]
    public static partial void ReplicaRefilled(ILogger logger, string member, int slots, long entries, long bytes);

    [LoggerMessage(21, LogLevel.Warning,
        "The time to hand over has ended: {Slots} slots stay, and {Missing:N0} of their {Entries:N0} entries were not "
        + "brought to other members.")]
    public static partial void HandoffCutShort(ILogger logger, int slots, long missing, long entries);

    [LoggerMessage(22, LogLevel.Warning,
        "{Member} went on without this node for more than ten minutes. This node drops its entries that are older "
        + "than that, since they may have been removed.")]
    public static partial void WasAway(ILogger logger, string member);

    [LoggerMessage(23, LogLevel.Information, "Still bringing slots: {Entries:N0} entries, {Bytes:N0} bytes so far.")]
    public static partial void StillBringing(ILogger logger, long entries, long bytes);

    [LoggerMessage(25, LogLevel.Information, "Still waiting for {Slots} slots. Entries here: {Entries:N0}.")]
    public static partial void StillWaiting(ILogger logger, long slots, long entries);

    [LoggerMessage(26, LogLevel.Information, "This node has all its slots now. Entries here: {Entries:N0}.")]
    public static partial void SlotsReceived(ILogger logger, long entries);

    [LoggerMessage(24, LogLevel.Warning,
        "Refused {Count} requests for groups that this node lacks, the last one for '{Group}'. Give the same groups "
        + "(--groups) to every member that owns keys.")]
    public static partial void GroupMissing(ILogger logger, long count, string group);

    [LoggerMessage(15, LogLevel.Error, "A part of this node failed to follow a change of the members.")]
    public static partial void ChangeFailed(ILogger logger, Exception fault);

    [LoggerMessage(16, LogLevel.Error, "Regular upkeep failed, and is tried again every 100 ms.")]
    public static partial void UpkeepFailed(ILogger logger, Exception fault);

    [LoggerMessage(17, LogLevel.Warning,
        "The source of members did not end within {Limit} of its cancellation: the node ends without it.")]
    public static partial void MembershipHangs(ILogger logger, TimeSpan limit);
}
