using Pinyon.AspNetCore.Hosting;
using Pinyon.Server.Configuration;

namespace Pinyon.Server;

/// <summary>Lets the server's front ends make the node leave the cluster and exit.</summary>
internal sealed class NodeLeaver(
    PinyonNode node, NodeHostedService membership, ServerOptions options, IHostApplicationLifetime lifetime)
{
    public const string NotAllowedMessage =
        "Clients can stop only a node that was started with --tokens or --allow-leave. SIGTERM stops the node in the "
        + "same way.";

    /// <summary>
    /// Whether clients may stop the node, because they need a token or because of <c>--allow-leave</c>. The client's
    /// address is not considered, because behind a proxy or sidecar every client appears to be local.
    /// </summary>
    public bool IsAllowed => options.HttpSecurity.AllowsLeave;

    public string NodeName => node.Self.Name;

    /// <summary>Makes the node migrate its entries to other members and exit, as SIGTERM does.</summary>
    public void Stop() => lifetime.StopApplication();

    /// <summary>
    /// Migrates the node's entries to other members and leaves the cluster, unless the migration stalls. The process
    /// keeps running, so that the caller can send the outcome to its client. The caller must then call
    /// <see cref="Stop"/>.
    /// </summary>
    public async Task<LeaveOutcome> MigrateAsync()
    {
        MigrationStatistics before = node.Statistics.Migration;
        await membership.LeaveAsync();
        MigrationStatistics after = node.Statistics.Migration;
        return new LeaveOutcome(
            after.SlotsMigrated - before.SlotsMigrated,
            after.Entries - before.Entries,
            RemainingSlots: Math.Max(node.Api.Reports.CreateLocalReport().ServedSlots, after.SlotsMigrating));
    }
}

/// <summary>The result of the migration with which this node has left the cluster.</summary>
/// <param name="MigratedSlots">The number of slots that other members have taken over.</param>
/// <param name="MigratedEntries">The number of entries that this node has sent to other members.</param>
/// <param name="RemainingSlots">
/// The number of slots that this node still has, because the migration timed out or no member accepted them.
/// </param>
internal sealed record LeaveOutcome(long MigratedSlots, long MigratedEntries, long RemainingSlots);
