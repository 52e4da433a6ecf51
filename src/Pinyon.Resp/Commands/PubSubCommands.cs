using Pinyon.Messages;
using Pinyon.PubSub;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.PubSub;

namespace Pinyon.Resp.Commands;

/// <summary>The commands of publish/subscribe. Their channels span the whole cluster and all databases.</summary>
internal static class PubSubCommands
{
    private const CommandFlags Common = CommandFlags.PubSub | CommandFlags.Loading | CommandFlags.Stale;

    /// <summary>A subscription command has one reply for each name, which the reply of EXEC cannot hold.</summary>
    private const CommandFlags Subscribing =
        Common | CommandFlags.NoScript | CommandFlags.NoMulti | CommandFlags.AllowedWhileSubscribed;

    public static Command[] Rows { get; } =
    [
        new PublishCommand("publish", SubscriptionKind.Channel, "Sends a message to a channel's subscribers.")
        {
            Permissions = RespPermissions.Write,
        },
        new PublishCommand("spublish", SubscriptionKind.ShardChannel, "Sends a message on a shard channel.")
        {
            Permissions = RespPermissions.Write,
        },
        DefineSubscribe("subscribe", SubscriptionKind.Channel, "Subscribes to channels."),
        DefineSubscribe("psubscribe", SubscriptionKind.Pattern, "Subscribes to the channels that match patterns."),
        DefineSubscribe("ssubscribe", SubscriptionKind.ShardChannel, "Subscribes to shard channels."),
        DefineUnsubscribe("unsubscribe", SubscriptionKind.Channel, "Unsubscribes from some or all channels."),
        DefineUnsubscribe("punsubscribe", SubscriptionKind.Pattern, "Unsubscribes from some or all patterns."),
        DefineUnsubscribe("sunsubscribe", SubscriptionKind.ShardChannel, "Unsubscribes from shard channels."),
        DefineQuery("channels", -2, "Lists the channels with subscribers in the cluster.",
            static (session, call, reply) => ListAsync(SubscriptionKind.Channel, session, call, reply)),
        DefineQuery("shardchannels", -2, "Lists the shard channels with subscribers in the cluster.",
            static (session, call, reply) => ListAsync(SubscriptionKind.ShardChannel, session, call, reply)),
        DefineQuery("numsub", -2, "Counts the subscribers of channels in the cluster.",
            static (session, call, reply) => CountAsync(SubscriptionKind.Channel, session, call, reply)),
        DefineQuery("shardnumsub", -2, "Counts the subscribers of shard channels in the cluster.",
            static (session, call, reply) => CountAsync(SubscriptionKind.ShardChannel, session, call, reply)),
        DefineQuery("numpat", 2, "Counts the distinct subscribed patterns in the cluster.", CountPatternsAsync),
    ];

    private static CacheKey AnyName => new(ReadOnlyMemory<byte>.Empty);

    private static SessionCommand DefineSubscribe(string name, SubscriptionKind kind, string summary) =>
        new(name, -2, Subscribing, summary, (session, call, reply) => Subscribe(name, kind, session, call, reply))
        {
            Permissions = RespPermissions.Read,
        };

    private static SessionCommand DefineUnsubscribe(string name, SubscriptionKind kind, string summary) =>
        new(name, -1, Subscribing, summary, (session, call, reply) => Unsubscribe(name, kind, session, call, reply));

    // The names of channels can reveal the keys of any group, so a query needs a token for the whole node.
    private static AsyncSessionCommand DefineQuery(
        string name, int arity, string summary, AsyncSessionHandler handler) =>
        new($"pubsub|{name}", arity, Common, summary, handler)
        {
            Permissions = RespPermissions.Read,
            IsNodeWide = true,
        };

    private static Subscriber GetSubscriber(RespSession session) =>
        session.Features.Get<Subscriber>() ?? session.Features.Set(new Subscriber(session));

    private static void Subscribe(
        string command, SubscriptionKind kind, RespSession session, CommandArguments arguments, RespWriter reply)
    {
        Subscriber subscriber = GetSubscriber(session);
        for (int i = 1; i < arguments.Count; i++)
        {
            if (subscriber.Subscribe(kind, arguments[i]) is { } error) reply.WriteError(error);
            else Confirm(command, arguments[i], subscriber.CountForReply(kind), reply);
        }
    }

    private static void Unsubscribe(
        string command, SubscriptionKind kind, RespSession session, CommandArguments arguments, RespWriter reply)
    {
        Subscriber subscriber = GetSubscriber(session);
        if (arguments.Count == 1 && subscriber.Count(kind) == 0)
        {
            reply.WritePushHeader(3);
            reply.WriteBulkString(command);
            reply.WriteNull();
            reply.WriteInteger(subscriber.CountForReply(kind));
            return;
        }

        CacheKey[] all = arguments.Count == 1 ? subscriber.List(kind) : [];
        foreach (CacheKey name in all) UnsubscribeFrom(name.Bytes.Span);
        for (int i = 1; i < arguments.Count; i++) UnsubscribeFrom(arguments[i]);

        void UnsubscribeFrom(ReadOnlySpan<byte> name)
        {
            if (name.Length <= CacheKey.MaxLength) subscriber.Unsubscribe(kind, new CacheKey(name.ToArray()));

            // No message may follow the confirmation, because a RESP2 client would take it for a reply.
            session.WritePushes(reply);
            Confirm(command, name, subscriber.CountForReply(kind), reply);
        }
    }

    private static void Confirm(string command, ReadOnlySpan<byte> name, int count, RespWriter reply)
    {
        reply.WritePushHeader(3);
        reply.WriteBulkString(command);
        reply.WriteBulkString(name);
        reply.WriteInteger(count);
    }

    private static async ValueTask ListAsync(
        SubscriptionKind kind, RespSession session, StoredCommand call, RespWriter reply)
    {
        if (call.Count > 3)
        {
            reply.WriteError(RespErrors.SubcommandSyntax("PUBSUB", call.Arguments.Quote(1)));
            return;
        }

        if (call.Count == 3 && call[2].Length > KeyPattern.MaxLength)
        {
            reply.WriteError($"ERR a pattern must not be longer than {KeyPattern.MaxLength} bytes");
            return;
        }

        CacheKey filter = call.Count == 3 ? new CacheKey(call[2]) : AnyName;
        HashSet<CacheKey> names =
            await session.Server.Node.Api.Channels.Collector.ListAsync(kind, filter, session.Closed);

        // The collector takes an empty pattern for none, but in Redis it matches only the empty name.
        if (call.Count == 3 && filter.IsEmpty) names.RemoveWhere(static name => !name.IsEmpty);
        reply.WriteArrayHeader(names.Count);
        foreach (CacheKey channel in names)
        {
            reply.WriteBulkString(channel.Bytes.Span);
            if (reply.Length >= RespConnection.FlushBytes) await session.FlushAsync();
        }
    }

    private static async ValueTask CountAsync(
        SubscriptionKind kind, RespSession session, StoredCommand call, RespWriter reply)
    {
        IEnumerable<ReadOnlyMemory<byte>> names = Enumerable.Range(2, call.Count - 2).Select(index => call[index]);
        bool hasTooManyNames = call.Count - 2 > SubscriptionCollector.MaxCountedChannels;
        if (hasTooManyNames || names.Any(static name => name.Length > PubSubService.MaxChannelLength))
        {
            reply.WriteError($"ERR one call can count at most {SubscriptionCollector.MaxCountedChannels} channels, "
                + $"whose names have at most {PubSubService.MaxChannelLength} bytes");
            return;
        }

        CacheKey[] channels = [.. names.Select(static name => new CacheKey(name))];
        long[] counts = await session.Server.Node.Api.Channels.Collector.CountAsync(kind, channels, session.Closed);
        reply.WriteArrayHeader(2 * channels.Length);
        for (int i = 0; i < channels.Length; i++)
        {
            reply.WriteBulkString(channels[i].Bytes.Span);
            reply.WriteInteger(counts[i]);
        }
    }

    private static async ValueTask CountPatternsAsync(RespSession session, StoredCommand call, RespWriter reply)
    {
        SubscriptionCollector collector = session.Server.Node.Api.Channels.Collector;
        reply.WriteInteger((await collector.ListAsync(SubscriptionKind.Pattern, AnyName, session.Closed)).Count);
    }
}
