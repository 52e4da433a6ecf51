using Pinyon.Messages;
using Pinyon.PubSub;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Scripting.Lua;
using Pinyon.Transactions;

namespace Pinyon.Resp.PubSub;

/// <summary>The row of PUBLISH or SPUBLISH. Consecutive calls do not wait for each other.</summary>
/// <param name="name">The command's name.</param>
/// <param name="kind">The namespace of the channel.</param>
/// <param name="summary">One sentence that describes the command.</param>
internal sealed class PublishCommand(string name, SubscriptionKind kind, string summary)
    : Command(name, 3, CommandFlags.PubSub | CommandFlags.Loading | CommandFlags.Stale | CommandFlags.Fast, summary)
{
    /// <summary>Returns the error reply if the message may not be published.</summary>
    public static string? FindError(RespSession session, CommandArguments arguments) =>
        FindError(session.Server, arguments, mayWriteNode: session.Grant?.AllowsNode(RespPermissions.Write) is true);

    /// <inheritdoc cref="FindError(RespSession, CommandArguments)"/>
    public static string? FindError(RespServer server, CommandArguments arguments, bool mayWriteNode)
    {
        if (server.Node.Api.Health.JoinObstacle is not null) return RespErrors.NotJoined;
        if (arguments[1].Length > PubSubService.MaxChannelLength)
        {
            return $"ERR a channel's name must not be longer than {PubSubService.MaxChannelLength} bytes";
        }

        if (arguments[2].Length > PubSubService.MaxPayloadBytes)
        {
            return $"ERR a message must not be larger than {PubSubService.MaxPayloadBytes} bytes. Store the data under "
                + "a key, and publish the key";
        }

        // A token for some groups must not be able to forge the notifications or invalidations of other groups.
        bool isReserved = arguments[1].StartsWith("__key"u8) || arguments[1].StartsWith("__redis__"u8);
        return isReserved && !mayWriteNode
            ? "NOPERM publishing on a channel that starts with __key or __redis__ needs 'write' for the whole node"
            : null;
    }

    /// <summary>
    /// Defers the message of a valid call until a transaction's commit. The transaction may still restart, and a
    /// subscriber must find its writes.
    /// </summary>
    /// <returns>The result of <see cref="CountReceiversAsync"/>.</returns>
    /// <exception cref="ScriptException">The transaction's publications are too large.</exception>
    public async Task<long> DeferAsync(RespServer server, string group, StoredCommand call, DeferredEffects effects)
    {
        if (!effects.TryAdd(() => StartAsync(server, group, call), call.Encoded.Length))
        {
            throw new ScriptException(
                $"ERR The messages of a script or its transaction exceed {DeferredEffects.MaxBytes} bytes. Nothing was "
                    + "written. Store the data under a key, and publish the key");
        }

        return await CountReceiversAsync(server, call);
    }

    /// <summary>Returns the number of subscriptions in the cluster that would receive the message now.</summary>
    /// <exception cref="CacheException">A member is too busy to answer.</exception>
    public async Task<long> CountReceiversAsync(RespServer server, StoredCommand call)
    {
        SubscriptionKind[] kinds = kind is SubscriptionKind.Channel ? [kind, SubscriptionKind.Pattern] : [kind];
        SubscriptionCollector collector = server.Node.Api.Channels.Collector;
        long[][] counts = await Task.WhenAll(
            kinds.Select(each => collector.CountAsync(each, [new CacheKey(call[1])], CancellationToken.None)));
        return counts.Sum(static count => count[0]);
    }

    /// <summary>Publishes the message of a valid call, and returns the number of receivers in the cluster.</summary>
    public Task<long> StartAsync(RespServer server, string group, StoredCommand call) => server.Node.Api.Channels
        .PublishAsync(new ChannelMessage(kind, group, new CacheKey(call[1]), call[2]))
        .AsTask();
}
