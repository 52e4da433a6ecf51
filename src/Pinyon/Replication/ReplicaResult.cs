using System.Runtime.InteropServices;
using Pinyon.Messages;

namespace Pinyon.Replication;

/// <summary>A member's answer to one replicated entry.</summary>
/// <param name="Status">Whether the member has stored the entry; see <see cref="ReplicationReceiver.Receive"/>.</param>
/// <param name="Version">The version of the key that the member has now, or 0.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ReplicaResult(PeerStatus Status, ulong Version = 0)
{
    public static ReplicaResult From(PeerReply reply, int index = 0) =>
        new(reply.Results[index].Status, reply.Results[index].Version);
}
