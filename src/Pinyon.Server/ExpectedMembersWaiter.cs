using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Configuration;

namespace Pinyon.Server;

/// <summary>
/// Delays the start of the server until all members in <c>--peer</c> have registered, as springcache does.
/// </summary>
/// <remarks>
/// The host runs this step after the node has joined the cluster, and before it opens the client ports. The node
/// therefore serves other members while it waits. If the wait fails, disposing the host makes the node leave.
/// </remarks>
internal sealed partial class ExpectedMembersWaiter(
    PinyonNode node, ServerOptions options, TimeProvider time, ILogger<ExpectedMembersWaiter> logger)
    : IHostedLifecycleService
{
    private const int TimeoutSeconds = 30;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private string? DiscoveryProblem => node.Api.Health.DiscoveryProblem;

    private bool IsWaitingToJoin => node.Api.Health.JoinObstacle is not null;

    /// <exception cref="MissingMembersException">A member has not registered in time.</exception>
    public async Task StartingAsync(CancellationToken cancellationToken)
    {
        var deadline = Deadline.After(TimeSpan.FromSeconds(TimeoutSeconds), time);
        string missing = ListMissingMembers();
        if (missing.Length > 0) LogWaiting(logger, TimeoutSeconds, missing);
        while (missing.Length > 0)
        {
            if (deadline.Remaining == TimeSpan.Zero)
            {
                string advice = DiscoveryProblem ?? "Start them with the same --etcd, or remove them from --peer.";
                throw new MissingMembersException(
                    $"These members of --peer are not registered after {TimeoutSeconds} s: {missing}. {advice}");
            }

            await Task.Delay(PollInterval, time, cancellationToken);
            missing = ListMissingMembers();
        }

        // After a late answer from etcd, the join follows the registrations.
        while (options.Node.MinMembers == 1 && IsWaitingToJoin && deadline.Remaining > TimeSpan.Zero)
        {
            await Task.Delay(PollInterval, time, cancellationToken);
        }

        LogComplete(logger);
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    private string ListMissingMembers()
    {
        HashSet<string> registered =
            [.. node.Api.Membership.Current.Members.Where(member => member.IsLive).Select(member => member.Name)];

        // The member list includes this node even before etcd has its registration.
        bool usesEtcd = ClusterPlan.Of(options.Node).Kind is ClusterKind.Etcd;
        if (usesEtcd && DiscoveryProblem is not null) registered.Remove(node.Self.Name);
        return string.Join(", ", options.ExpectedMembers.Except(registered));
    }

    [LoggerMessage(1, LogLevel.Information,
        "Waiting up to {Seconds} s for these members to register: {Names}. Until then, the client ports stay closed.")]
    private static partial void LogWaiting(ILogger logger, int seconds, string names);

    // Scripts that were written for springcache wait for this exact text.
    [LoggerMessage(2, LogLevel.Information, "other servers are registered")]
    private static partial void LogComplete(ILogger logger);
}

/// <summary>The server has not started, because members in <c>--peer</c> have not registered.</summary>
internal sealed class MissingMembersException(string message) : Exception(message);
