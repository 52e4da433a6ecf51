using Pinyon.FrontEnds;

namespace Pinyon.PubSub;

/// <summary>The subscriptions of this node's clients.</summary>
/// <remarks>
/// Messages are delivered under the table's lock, so a subscriber receives nothing after <see cref="Remove"/> has
/// returned. A channel is found by its hash, but every pattern is compared with every message's channel.
/// </remarks>
internal sealed class SubscriptionTable : ISubscriptionTable
{
    private readonly Lock _lock = new();
    private readonly Dictionary<CacheKey, IChannelSubscriber[]> _channels = [];
    private readonly Dictionary<CacheKey, IChannelSubscriber[]> _patterns = [];
    private readonly Dictionary<CacheKey, IChannelSubscriber[]> _shardChannels = [];
    private int _patternBytes;

    /// <summary>
    /// Returns whether a channel matches a glob. As in Redis, the empty glob and the empty name match only each other.
    /// </summary>
    public static bool Matches(in CacheKey pattern, in CacheKey channel) =>
        pattern.IsEmpty == channel.IsEmpty && new KeyPattern(pattern.Bytes).Matches(channel.Bytes.Span);

    /// <inheritdoc/>
    public bool TryAdd(SubscriptionKind kind, CacheKey name, IChannelSubscriber subscriber)
    {
        lock (_lock)
        {
            Dictionary<CacheKey, IChannelSubscriber[]> names = GetNames(kind);
            IChannelSubscriber[] others = names.GetValueOrDefault(name) ?? [];
            if (kind is SubscriptionKind.Pattern && others.Length == 0)
            {
                if (_patternBytes + name.Bytes.Length > ISubscriptionTable.MaxPatternBytes) return false;
                _patternBytes += name.Bytes.Length;
            }

            names[name] = [.. others, subscriber];
            return true;
        }
    }

    /// <inheritdoc/>
    public void Remove(SubscriptionKind kind, CacheKey name, IChannelSubscriber subscriber)
    {
        lock (_lock)
        {
            Dictionary<CacheKey, IChannelSubscriber[]> names = GetNames(kind);
            if (!names.TryGetValue(name, out IChannelSubscriber[]? subscribers)) return;
            IChannelSubscriber[] others = Array.FindAll(subscribers, each => each != subscriber);
            if (others.Length > 0)
            {
                names[name] = others;
                return;
            }

            names.Remove(name);
            if (kind is SubscriptionKind.Pattern) _patternBytes -= name.Bytes.Length;
        }
    }

    /// <summary>Delivers a message to the matching subscriptions, and returns how many have received it.</summary>
    public int Deliver(in ChannelMessage message)
    {
        lock (_lock)
        {
            int receivers = Deliver(GetNames(message.Kind).GetValueOrDefault(message.Channel) ?? [], message, null);
            if (message.Kind is not SubscriptionKind.Channel) return receivers;
            foreach ((CacheKey pattern, IChannelSubscriber[] subscribers) in _patterns)
            {
                if (Matches(pattern, message.Channel)) receivers += Deliver(subscribers, message, pattern);
            }

            return receivers;
        }
    }

    /// <inheritdoc/>
    public int Count(SubscriptionKind kind)
    {
        lock (_lock) return GetNames(kind).Count;
    }

    /// <summary>Returns the number of subscriptions of one kind that would receive a message on a channel.</summary>
    public int CountSubscribers(SubscriptionKind kind, CacheKey channel)
    {
        lock (_lock)
        {
            return kind is SubscriptionKind.Pattern
                ? _patterns.Where(each => Matches(each.Key, channel)).Sum(static each => each.Value.Length)
                : GetNames(kind).GetValueOrDefault(channel)?.Length ?? 0;
        }
    }

    /// <summary>Returns the subscribed channels or patterns that match a glob, or all for the empty glob.</summary>
    public CacheKey[] List(SubscriptionKind kind, CacheKey filter)
    {
        CacheKey[] names;
        lock (_lock) names = [.. GetNames(kind).Keys];
        return Array.FindAll(names, name => filter.IsEmpty || Matches(filter, name));
    }

    private static int Deliver(IChannelSubscriber[] subscribers, in ChannelMessage message, CacheKey? pattern)
    {
        int receivers = 0;
        foreach (IChannelSubscriber subscriber in subscribers)
        {
            if (subscriber.TryDeliver(message, pattern)) receivers++;
        }

        return receivers;
    }

    private Dictionary<CacheKey, IChannelSubscriber[]> GetNames(SubscriptionKind kind) => kind switch
    {
        SubscriptionKind.Channel => _channels,
        SubscriptionKind.Pattern => _patterns,
        SubscriptionKind.ShardChannel => _shardChannels,
        _ => throw new ArgumentOutOfRangeException(nameof(kind), kind, "Clients have no subscriptions of this kind."),
    };
}
