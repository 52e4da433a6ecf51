using Pinyon.Cli.Client;
using Pinyon.Cli.Output;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Leave;

/// <summary>Asks a node to leave, and follows the node's progress until it has closed its HTTP port.</summary>
/// <param name="client">The client for the node.</param>
/// <param name="time">The clock for polling.</param>
/// <param name="start">The node's report from before the leave.</param>
internal sealed class LeaveWatcher(NodeClient client, TimeProvider time, NodeInfo start)
{
    /// <summary>
    /// The number of consecutive polls that the node must leave unanswered before it is given up. The request to leave
    /// has no timeout of its own, so a frozen node would otherwise block the command forever.
    /// </summary>
    private const int MaxFailedPolls = 3;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    private volatile NodeInfo? _latest;

    public ProgressState Progress
    {
        get
        {
            MigrationInfo migration = (_latest ?? start).Migration;
            long entries = migration.EntriesSent - start.Migration.EntriesSent;
            string text = $"{Format.Count(migration.SlotsMigrating, "slot", "slots")} left, "
                + $"{Format.Count(entries, "entry", "entries")} sent";
            return new ProgressState(migration.SlotsMigrating > 0 ? text : "Leaving", migration.Progress);
        }
    }

    /// <summary>Returns the outcome of the migration, once the node has stopped answering.</summary>
    /// <exception cref="NodeException">The node refused to leave, or did not report the outcome.</exception>
    public async Task<LeaveResult> LeaveAsync(CancellationToken cancellationToken)
    {
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        string path = $"/v1/node/leave?wait=true&name={Uri.EscapeDataString(start.Name)}";
        Task<LeaveResult> leave = client.SendAsync(
            new NodeRequest(HttpMethod.Post, path) { HasNoTimeout = true },
            ClusterJsonContext.Default.LeaveResult,
            cancellation.Token);
        Task polling = PollUntilStoppedAsync(leave, cancellation.Token);
        try
        {
            if (await Task.WhenAny(leave, polling) == polling) await polling;
            LeaveResult result = await leave;
            await polling.WaitAsync(client.Timeout, time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return result;
        }
        finally
        {
            await cancellation.CancelAsync();
        }
    }

    private async Task PollUntilStoppedAsync(Task leave, CancellationToken cancellationToken)
    {
        int failedPolls = 0;
        while (true)
        {
            await Task.Delay(PollInterval, time, cancellationToken);
            try
            {
                NodeInfo node =
                    await client.GetAsync("/v1/node", ClusterJsonContext.Default.NodeInfo, cancellationToken);
                failedPolls = 0;

                // Another process answers if a supervisor has restarted the node, or if the address is a load balancer.
                if (node.RunId == start.RunId) _latest = node;
                else if (leave.IsCompleted) return;
            }
            catch (NodeException exception)
            {
                if (leave.IsCompleted) return;
                if (exception.Status is null && ++failedPolls == MaxFailedPolls) throw;
            }
        }
    }
}
