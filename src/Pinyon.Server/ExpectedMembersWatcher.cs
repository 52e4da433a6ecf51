using Pinyon.Server.Configuration;

namespace Pinyon.Server;

/// <summary>
/// Logs a message once all members that the configuration expects have joined the cluster. This is for compatibility
/// with springcache, another cache server: scripts written for it wait for this exact message.
/// </summary>
internal sealed partial class ExpectedMembersWatcher(
    PinyonNode node, ServerOptions options, ILogger<ExpectedMembersWatcher> logger)
    : IServerTask
{
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        if (GetMissingMembers(node.Api.Membership.Current) is { Length: > 0 } missing) LogMissing(logger, missing);
        await foreach (MembershipSnapshot snapshot in node.Api.Membership.WatchAsync(cancellationToken))
        {
            if (GetMissingMembers(snapshot).Length > 0) continue;
            LogComplete(logger);
            return;
        }
    }

    private string GetMissingMembers(MembershipSnapshot snapshot) => string.Join(", ", options.ExpectedMembers.Except(
        snapshot.Members.Where(member => member.IsLive).Select(member => member.Name), StringComparer.Ordinal));

    [LoggerMessage(1, LogLevel.Information, "Not registered yet: {Names}. This node serves requests without them.")]
    private static partial void LogMissing(ILogger logger, string names);

    [LoggerMessage(2, LogLevel.Information, "other servers are registered")]
    private static partial void LogComplete(ILogger logger);
}
