using Pinyon.Messages;

namespace Pinyon.PubSub;

/// <summary>The subscriptions of this node's clients.</summary>
/// <remarks>
/// Messages are delivered under the table's lock, so a subscriber receives nothing after <see cref="Remove"/> has
/// returned. A channel is found by its hash, but every pattern is compared with every message's channel.
/// </remarks>
internal sealed class SubscriptionTable
{
    /// <summary>The total length of the distinct patterns, which bounds the work for one message.</summary>
    public const int MaxPatternBytes = 64 << 10;

    private readonly OrderedLock _lock = new(LockRank.Subscribers);
    private readonly Dictionary<CacheKey, IChannelSubscriber[]> _channels = [];
    private readonly Dictionary<CacheKey, IChannelSubscriber[]> _patterns = [];
    private readonly Dictionary<CacheKey, IChannelSubscriber[]> _shardChannels = [];
    private readonly Dictionary<CacheKey, Glob> _globs = [];
    private readonly MemoryBudget _patternBytes = new(MaxPatternBytes);

    /// <summary>Adds a subscription that the subscriber does not have yet. The table keeps the name's bytes.</summary>
    /// <returns>False if a new pattern would exceed the token's share of <see cref="MaxPatternBytes"/>.</returns>
    public bool TryAdd(SubscriptionKind kind, CacheKey name, IChannelSubscriber subscriber, ulong tokenId)
    {
        using (_lock.Enter())
        {
            Dictionary<CacheKey, IChannelSubscriber[]> names = GetNames(kind);
            IChannelSubscriber[] others = names.GetValueOrDefault(name) ?? [];
            if (kind is SubscriptionKind.Pattern && others.Length == 0)
            {
                FairShare share = _patternBytes.GetShare(tokenId);
                if (!share.TryReserve(GetCost(name))) return false;
                _globs[name] = new Glob(new KeyPattern(name.Bytes), share);
            }

            names[name] = [.. others, subscriber];
            return true;
        }
    }

    public void Remove(SubscriptionKind kind, CacheKey name, IChannelSubscriber subscriber)
    {
        using (_lock.Enter())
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
            if (kind is SubscriptionKind.Pattern && _globs.Remove(name, out Glob glob))
            {
                glob.Share.Release(GetCost(name));
            }
        }
    }

    /// <summary>Returns whether the patterns may need more than a time slice for channel names of this size.</summary>
    public bool MatchesSlowly(long channelBytes)
    {
        const int StepsPerSlice = 150_000;
        return channelBytes * _patternBytes.UsedBytes / KeyPattern.StatesPerWord > StepsPerSlice;
    }

    /// <summary>Delivers a message to the matching subscriptions, and returns how many have received it.</summary>
    public int Deliver(in ChannelMessage message)
    {
        using (_lock.Enter())
        {
            int receivers = Deliver(GetNames(message.Kind).GetValueOrDefault(message.Channel) ?? [], message, null);
            if (message.Kind is not SubscriptionKind.Channel) return receivers;
            foreach ((CacheKey name, Glob glob) in _globs)
            {
                if (Matches(glob.Pattern, message.Channel)) receivers += Deliver(_patterns[name], message, name);
            }

            return receivers;
        }
    }

    /// <summary>Returns the number of distinct channels or patterns that have subscribers.</summary>
    public int Count(SubscriptionKind kind)
    {
        using (_lock.Enter()) return GetNames(kind).Count;
    }

    /// <summary>Returns the number of subscriptions of one kind that would receive a message on a channel.</summary>
    public int CountSubscribers(SubscriptionKind kind, CacheKey channel)
    {
        using (_lock.Enter())
        {
            return kind is SubscriptionKind.Pattern
                ? _globs.Where(each => Matches(each.Value.Pattern, channel)).Sum(each => _patterns[each.Key].Length)
                : GetNames(kind).GetValueOrDefault(channel)?.Length ?? 0;
        }
    }

    /// <summary>Returns the subscribed channels or patterns that match a glob, or all for the empty glob.</summary>
    public CacheKey[] List(SubscriptionKind kind, CacheKey filter)
    {
        CacheKey[] names;
        using (_lock.Enter()) names = [.. GetNames(kind).Keys];
        var pattern = new KeyPattern(filter.Bytes);
        return Array.FindAll(names, name => filter.IsEmpty || Matches(pattern, name));
    }

    // As in Redis, the empty glob and the empty name match only each other.
    private static bool Matches(in KeyPattern pattern, in CacheKey channel) =>
        pattern.Bytes.IsEmpty == channel.IsEmpty && pattern.Matches(channel.Bytes.Span);

    // A pattern that reads the whole channel name takes a step per byte and word, however short the pattern is.
    private static int GetCost(CacheKey pattern)
    {
        const int Word = KeyPattern.StatesPerWord;
        int length = pattern.Bytes.Length;
        return KeyPattern.Searches(pattern.Bytes.Span) ? (length + Word - 1) / Word * Word : length;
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

    /// <summary>A subscribed pattern, and the share of the token that subscribed to it first.</summary>
    private readonly record struct Glob(KeyPattern Pattern, FairShare Share);
}
