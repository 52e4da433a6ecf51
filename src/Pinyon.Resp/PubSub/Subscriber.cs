using Pinyon.Messages;
using Pinyon.PubSub;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.PubSub;

/// <summary>The subscriptions of one connection, whose messages it encodes as push messages.</summary>
internal sealed class Subscriber(RespSession session) : IChannelSubscriber, IDisposable
{
    /// <summary>The memory of a subscription apart from its name: two table entries and two array headers.</summary>
    private const int BytesPerSubscription = 256;

    private readonly FairShare _budget = session.Server.SubscriptionMemory.GetShare(session.TokenId);
    private readonly HashSet<CacheKey> _channels = [];
    private readonly HashSet<CacheKey> _patterns = [];
    private readonly HashSet<CacheKey> _shardChannels = [];

    private SubscriptionTable Table => session.Server.Node.Api.Channels.Subscriptions;

    public int Count(SubscriptionKind kind) => GetNames(kind).Count;

    /// <summary>Returns the number that a confirmation reports. Channels and patterns are counted together.</summary>
    public int CountForReply(SubscriptionKind kind) =>
        kind is SubscriptionKind.ShardChannel ? _shardChannels.Count : _channels.Count + _patterns.Count;

    public CacheKey[] List(SubscriptionKind kind) => [.. GetNames(kind)];

    /// <summary>Adds a subscription unless the connection has it. Returns an error text at a limit.</summary>
    public string? Subscribe(SubscriptionKind kind, ReadOnlySpan<byte> name)
    {
        int maxLength = kind is SubscriptionKind.Pattern ? KeyPattern.MaxLength : PubSubService.MaxChannelLength;
        if (name.Length > maxLength) return $"ERR the name must not be longer than {maxLength} bytes";

        var key = new CacheKey(name.ToArray());
        if (GetNames(kind).Contains(key)) return null;
        if (!_budget.TryReserve(BytesPerSubscription + name.Length))
        {
            return "OOM this node has no memory for more subscriptions. Use more nodes, or give the node more memory";
        }

        if (!Table.TryAdd(kind, key, this, session.TokenId))
        {
            _budget.Release(BytesPerSubscription + name.Length);
            return $"ERR the patterns on this node must not exceed {SubscriptionTable.MaxPatternBytes} bytes "
                + "in total, or half of that for one of several tokens. Subscribe to channels instead";
        }

        GetNames(kind).Add(key);
        session.IsSubscribed = true;
        return null;
    }

    /// <summary>Removes a subscription if the connection has it.</summary>
    public void Unsubscribe(SubscriptionKind kind, CacheKey name)
    {
        if (!GetNames(kind).Remove(name)) return;
        Table.Remove(kind, name, this);
        _budget.Release(BytesPerSubscription + name.Bytes.Length);
        session.IsSubscribed = _channels.Count + _patterns.Count + _shardChannels.Count > 0;
        if (!session.IsSubscribed) GetNames(kind).TrimExcess();
    }

    public bool TryDeliver(in ChannelMessage message, CacheKey? pattern)
    {
        if (session.Grant?.AllowsGroup(message.Group, RespPermissions.Read) is not true) return false;

        using var push = new RespWriter(session.Protocol);
        if (pattern is { } matched)
        {
            push.WritePushHeader(4);
            push.WriteBulkString("pmessage"u8);
            push.WriteBulkString(matched.Bytes.Span);
        }
        else
        {
            push.WritePushHeader(3);
            push.WriteBulkString(message.Kind is SubscriptionKind.ShardChannel ? "smessage"u8 : "message"u8);
        }

        push.WriteBulkString(message.Channel.Bytes.Span);
        push.WriteBulkHeader(message.Payload.Length);
        return session.TryPush(new PushMessage(push.WrittenSpan, message.Payload.Span, "\r\n"u8));
    }

    public void Dispose()
    {
        SubscriptionKind[] kinds = [SubscriptionKind.Channel, SubscriptionKind.Pattern, SubscriptionKind.ShardChannel];
        foreach (SubscriptionKind kind in kinds)
        {
            foreach (CacheKey name in List(kind)) Unsubscribe(kind, name);
        }
    }

    private HashSet<CacheKey> GetNames(SubscriptionKind kind) => kind switch
    {
        SubscriptionKind.Pattern => _patterns,
        SubscriptionKind.ShardChannel => _shardChannels,
        _ => _channels,
    };
}
