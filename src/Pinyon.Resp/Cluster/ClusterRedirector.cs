using Pinyon.FrontEnds;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Cluster;

/// <summary>Sends the clients of the cluster-mode port to the owners of their keys.</summary>
/// <remarks>
/// MOVED names only a member that will execute the command: the slot's assigned owner, or the member to which this
/// leaving node has migrated the slot. If clients cannot use that member, this node executes the command itself, by
/// forwarding or failing over. Members that disagree about who is down therefore cannot send a client in a circle.
/// </remarks>
internal sealed class ClusterRedirector(RedisClusterDirectory addresses)
{
    /// <summary>Checks a command before it is executed or queued in a transaction.</summary>
    /// <returns>An error such as MOVED or CROSSSLOT, or null if this node is to execute the command.</returns>
    public string? FindRedirect(Command command, CommandArguments arguments)
    {
        KeyPositions keys = command.Keys;
        int count = keys.Count(arguments);
        if (count == 0) return null;

        int slot = RedisClusterDirectory.GetSlot(keys.GetKey(arguments, 0));
        for (int i = 1; i < count; i++)
        {
            if (RedisClusterDirectory.GetSlot(keys.GetKey(arguments, i)) != slot)
            {
                return "CROSSSLOT Keys in request don't hash to the same slot";
            }
        }

        return addresses.FindOtherOwner(slot) is { } address ? $"MOVED {slot} {ClusterNode.Format(address)}" : null;
    }
}
