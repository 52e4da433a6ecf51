using System.Runtime.InteropServices;
using Pinyon.Messages;

namespace Pinyon.Replication;

/// <summary>The writes that are sent to one member, and the member's answers. Can be reused.</summary>
internal sealed class ReplicaCall
{
    public string Member { get; set; } = "";

    public List<ReplicaWrite> Writes { get; } = [];

    /// <summary>The answer to each write, which is null if there was no reply in time.</summary>
    public List<ReplicaResult?> Results { get; } = [];

    /// <summary>Completes when <see cref="Results"/> is filled. Must be awaited exactly once.</summary>
    public ValueTask Completion { get; set; }
}

/// <summary>A member's answer to one replicated entry.</summary>
/// <param name="Status">The result of <see cref="ReplicationReceiver.ReceiveLocked"/>.</param>
/// <param name="Version">The version of the key that the member has now, or 0.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ReplicaResult(PeerStatus Status, ulong Version = 0)
{
    public static ReplicaResult From(PeerReply reply, int index = 0) =>
        new(reply.Results[index].Status, reply.Results[index].Version);
}
