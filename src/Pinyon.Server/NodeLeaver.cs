using Pinyon.AspNetCore.Hosting;
using Pinyon.Reports;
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
        ClusterReport cluster = await node.Api.Reports.CollectAsync(diagnose: false, CancellationToken.None);
        MigrationStatistics before = node.Statistics.Migration;
        await membership.LeaveAsync();
        MigrationStatistics after = node.Statistics.Migration;

        // Without a migrated entry, evictions are due only to the clients' writes.
        long entries = after.Entries - before.Entries;
        MemberStatus[] receivers = [.. cluster.Members.Where(row => entries > 0 && row.Member.Name != NodeName)];
        return new LeaveOutcome(
            after.SlotsMigrated - before.SlotsMigrated,
            entries,
            RemainingSlots: Math.Max(node.Api.Reports.CreateLocalReport().ServedSlots, after.SlotsMigrating),
            await FindLossesAsync(receivers));
    }

    private static long CountEvictions(MemberReport report) => report.Groups.Sum(group => group.Totals.Evictions);

    // The problem's message has the number of refused entries, so every further refusal changes the problem.
    private static bool HasRefusedEntries(MemberReport before, MemberReport after) =>
        after.Problems.Except(before.Problems).Any(problem => problem.Code is HealthProblem.UnstoredCopies);

    /// <summary>Compares the members' reports from before the migration with new ones.</summary>
    private async Task<ReceiverLosses> FindLossesAsync(MemberStatus[] receivers)
    {
        MemberReport?[] reports =
            await Task.WhenAll(receivers.Select(row => node.Api.Reports.RequestAsync(row.Member)));
        long evicted = 0;
        List<string> refusing = [];
        List<string> missing = [];
        foreach ((MemberStatus receiver, MemberReport? after) in receivers.Zip(reports))
        {
            if (receiver.Report is not { } before || after?.RunId != before.RunId)
            {
                missing.Add(receiver.Member.Name);
                continue;
            }

            evicted += CountEvictions(after) - CountEvictions(before);
            if (HasRefusedEntries(before, after)) refusing.Add(after.Name);
        }

        return new ReceiverLosses(evicted, refusing, missing);
    }
}

/// <summary>The result of the migration with which this node has left the cluster.</summary>
/// <param name="MigratedSlots">The number of slots that other members have taken over.</param>
/// <param name="MigratedEntries">The number of entries that this node has sent to other members.</param>
/// <param name="RemainingSlots">
/// The number of slots that this node still has, because the migration timed out or no member accepted them.
/// </param>
/// <param name="Losses">What the other members have dropped for lack of memory.</param>
internal sealed record LeaveOutcome(
    long MigratedSlots, long MigratedEntries, long RemainingSlots, ReceiverLosses Losses);

/// <summary>What the other members have dropped while a leaving node migrated its entries to them.</summary>
/// <param name="EvictedEntries">The number of entries that they have evicted, including replicas.</param>
/// <param name="RefusingMembers">The members that refused entries which were too large or unevictable.</param>
/// <param name="MissingMembers">The members whose losses are unknown, because they did not send both reports.</param>
internal sealed record ReceiverLosses(
    long EvictedEntries, IReadOnlyList<string> RefusingMembers, IReadOnlyList<string> MissingMembers);
