using Pinyon.Cli.Client;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Dumps;

/// <summary>A summary of which members serve the hash slots.</summary>
/// <remarks>
/// A scan can miss the keys of a slot that moves to another member. If the layout is settled and equal before and after
/// a scan, no slot has moved. The fingerprint includes each member's count of migrated slots, so it also changes when a
/// node joins and leaves again.
/// </remarks>
/// <param name="Fingerprint">A text that changes whenever a slot moves.</param>
/// <param name="IsSettled">Whether no member is receiving its slots or giving them up.</param>
/// <param name="OwnerCount">The number of members that serve slots.</param>
internal sealed record SlotLayout(string Fingerprint, bool IsSettled, int OwnerCount)
{
    /// <summary>Returns the current layout, or null if the token may not list the members.</summary>
    public static async Task<SlotLayout?> ReadAsync(NodeClient client, CancellationToken cancellationToken)
    {
        ClusterInfo cluster;
        try
        {
            cluster = await client.GetAsync("/v1/members", ClusterJsonContext.Default.ClusterInfo, cancellationToken);
        }
        catch (NodeException exception) when (exception.Status == 403)
        {
            return null;
        }

        NodeInfo[] nodes = [.. cluster.Members.Select(member => member.Report).OfType<NodeInfo>()];
        string[] owners =
        [
            .. nodes.Where(node => node.ServedSlots > 0)
                .Select(node => $"{node.Name} {node.RunId} {node.ServedSlots} {node.Migration.SlotsMigrated}"),
        ];
        return new SlotLayout(string.Join('\n', owners), !cluster.Members.Any(IsJoiningOrLeaving), owners.Length);
    }

    private static bool IsJoiningOrLeaving(MemberInfo member) =>
        member is { Report.Migration.SlotsImporting: > 0 } or { State: "leaving", Report.ServedSlots: > 0 };
}
