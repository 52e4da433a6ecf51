using Pinyon.Messages;
using Pinyon.Views;

namespace Pinyon.PubSub;

/// <summary>
/// Lists and counts the subscriptions of the clients of all members. A member that does not reply is left out.
/// </summary>
internal sealed class SubscriptionCollector(
    SubscriptionTable table, ViewPublisher views, TimeSpan timeout, long maxListBytes, NodeContext node)
{
    /// <summary>The maximum number of channels in one call of <see cref="CountAsync"/>.</summary>
    public const int MaxCountedChannels = 10_000;

    /// <summary>Returns the number of subscribers of each channel.</summary>
    /// <exception cref="CacheException">A member is too busy to answer.</exception>
    public async Task<long[]> CountAsync(
        SubscriptionKind kind, CacheKey[] channels, CancellationToken cancellationToken)
    {
        long[] counts = Array.ConvertAll(channels, channel => (long)table.CountSubscribers(kind, channel));
        if (channels.Length == 0) return counts;
        PeerResult[][] replies = await AskAsync(PeerOperation.CountSubscribers, kind, channels, cancellationToken);
        foreach (PeerResult[] results in replies)
        {
            for (int i = 0; i < counts.Length; i++) counts[i] += SubscriberCount.Of(results[i]);
        }

        return counts;
    }

    /// <summary>Returns the distinct subscribed names that match a glob, or all for the empty glob.</summary>
    /// <exception cref="CacheException">A member is too busy to answer, or has too many matching names.</exception>
    public async Task<HashSet<CacheKey>> ListAsync(
        SubscriptionKind kind, CacheKey filter, CancellationToken cancellationToken)
    {
        PeerResult[][] replies = await AskAsync(PeerOperation.ListSubscriptions, kind, [filter], cancellationToken);

        // Leave the thread that serves other connections, because the filter is compared with every name.
        await IoThread.LeaveAsync();
        IEnumerable<NameList> lists = replies.Select(static results => results[0].Detail).OfType<NameList>();
        return [.. table.List(kind, filter), .. lists.SelectMany(static list => list.Decode())];
    }

    /// <summary>Answers another member's <see cref="PeerOperation.CountSubscribers"/>.</summary>
    public PeerResult[] HandleCount(PeerRequest request) => Array.ConvertAll(
        request.Items,
        item => GetKind(item) is { } kind
            ? new SubscriberCount(table.CountSubscribers(kind, item.Key)).ToResult()
            : new PeerResult(PeerStatus.Ok));

    /// <summary>Answers another member's <see cref="PeerOperation.ListSubscriptions"/>.</summary>
    public async ValueTask<OperationResults> HandleListAsync(
        PeerRequest request, MemoryBudget budget, CancellationToken cancellationToken)
    {
        // Leave the thread that reads the member's connection, because the filter is compared with every name.
        await IoThread.LeaveAsync();
        PeerItem item = request.Items[0];
        if (item.Key.Bytes.Length > KeyPattern.MaxLength)
        {
            return new(new PeerResult(PeerStatus.TooLarge));
        }

        CacheKey[] names = GetKind(item) is { } kind ? table.List(kind, item.Key) : [];
        long bytes = NameList.SizeOf(names);
        if (bytes > maxListBytes) return new(new PeerResult(PeerStatus.TooLarge));

        BudgetReservation? share = await budget.ReserveAsync(bytes, request.BudgetTimeout, cancellationToken);
        if (share is null) return new(new PeerResult(PeerStatus.Busy));
        return new([new PeerResult(PeerStatus.Ok) { Detail = NameList.Of(names) }], share);
    }

    private static SubscriptionKind? GetKind(in PeerItem item) =>
        item.Detail is ChannelScope { Kind: not SubscriptionKind.Internal } scope ? scope.Kind : null;

    private async Task<PeerResult[][]> AskAsync(
        PeerOperation operation, SubscriptionKind kind, CacheKey[] names, CancellationToken cancellationToken)
    {
        ClusterView view = views.Current;
        var header = new PeerHeader(view.RingChecksum, node.Clock.Now, IsRedirected: false, NotAfter: 0);
        var scope = new ChannelScope(kind);
        PeerItem[] items = Array.ConvertAll(names, name => new PeerItem(name) { Detail = scope });
        var request = new PeerRequest(operation, PinyonNodeOptions.DefaultGroup, header, items);
        PeerResult[][] replies =
            await Task.WhenAll(view.Links.Select(link => AskMemberAsync(link, request, cancellationToken)));
        return Array.FindAll(replies, results => results.Length == names.Length);
    }

    private async Task<PeerResult[]> AskMemberAsync(
        MemberLink link, PeerRequest request, CancellationToken cancellationToken)
    {
        try
        {
            using PeerReply reply = await link.SendAsync(request, timeout, cancellationToken);
            return reply.Results switch
            {
                [{ Status: PeerStatus.TooLarge }] => throw new CacheException(
                    CacheFailure.TooLarge,
                    $"{link.Member.Name} has too many channels to list them. Use a pattern that matches fewer."),
                [{ Status: PeerStatus.Busy }] => throw new CacheException(
                    CacheFailure.Busy, $"{link.Member.Name} is too busy to list its channels."),
                _ => reply.Results,
            };
        }
        catch (PeerException)
        {
            return [];
        }
    }
}
