using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Transactions;

namespace Pinyon.Resp.Commands;

/// <summary>The command <c>WAIT numreplicas timeout</c>.</summary>
internal static class WaitCommand
{
    /// <summary>The longest wait, which also replaces a timeout of 0.</summary>
    public static readonly TimeSpan MaxTimeout = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(20);

    public static Command Row { get; } = new AsyncSessionCommand(
        "wait", 3, CommandFlags.NoScript, "Counts the replicas that have the connection's writes.", WaitAsync)
    {
        Permissions = RespPermissions.Write,
    };

    private static async ValueTask WaitAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        if (Parse(command.Arguments, out long wanted, out TimeSpan timeout) is { } error) reply.WriteError(error);
        else reply.WriteInteger(session.Writes.MayBeLost ? 0 : await WaitForReplicasAsync(session, wanted, timeout));
    }

    private static async Task<int> WaitForReplicasAsync(RespSession session, long wanted, TimeSpan timeout)
    {
        UnconfirmedWrites writes = session.Writes;
        TimeProvider time = session.Server.Time;
        if (writes.Since.Count == 0) writes.Add(session.GroupName, time.GetTimestamp());
        int attainable = writes.Since.Keys.Min(name => session.Server.Node.GetGroup(name).Api.Local.MaxReplicas);

        // A queued WAIT asks the members only once.
        if (session.Features.Get<MultiState>() is { IsExecuting: true }) wanted = 0;
        var deadline = Deadline.After(timeout, time);
        int? count = attainable == 0 ? null : await CountAsync(session, deadline, known: 0);
        while (count < Math.Min(wanted, attainable) && deadline.Remaining > RetryDelay)
        {
            await Task.Delay(RetryDelay, time, session.Closed);
            count = await CountAsync(session, deadline, count.Value);
        }

        if (count is null || count >= attainable) writes.Clear();
        writes.MayBeLost = count is null;
        return Math.Min(count ?? 0, attainable);
    }

    // Returns null if a write may have been lost, and the known count if the members do not answer in time.
    private static async Task<int?> CountAsync(RespSession session, Deadline deadline, int known)
    {
        RespServer server = session.Server;
        try
        {
            await Task.WhenAny(session.Writes.Confirmation).WaitAsync(deadline.Remaining, server.Time, session.Closed);
            Task<int?[]> confirmation = Task.WhenAll(
                session.Writes.Since.Select(group => server.Node.Api.Confirmer.CountAsync(group.Key, group.Value)));
            session.Writes.Confirmation = confirmation;
            int?[] counts = await confirmation.WaitAsync(deadline.Remaining, server.Time, session.Closed);
            return Array.Exists(counts, static count => count is null) ? null : counts.Min();
        }
        catch (TimeoutException)
        {
            return known;
        }
    }

    private static string? Parse(CommandArguments arguments, out long wanted, out TimeSpan timeout)
    {
        timeout = MaxTimeout;
        if (!arguments.TryGetInt64(1, out wanted)) return RespErrors.NotInteger;
        if (!arguments.TryGetInt64(2, out long millis)) return "ERR timeout is not an integer or out of range";
        if (millis > 0 && millis < MaxTimeout.TotalMilliseconds) timeout = TimeSpan.FromMilliseconds(millis);
        return millis < 0 ? "ERR timeout is negative" : null;
    }
}
