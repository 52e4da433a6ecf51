using System.Runtime.InteropServices;
using Pinyon.Messages;

namespace Pinyon.Views;

/// <summary>
/// Sends lists of recently read keys to other members in the background, in small requests. A request that fails is not
/// retried, because a key that is still in use is reported again.
/// </summary>
/// <param name="group">The name of the cache group.</param>
/// <param name="operation">The operation of the requests.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class ReadReportSender(string group, PeerOperation operation, NodeContext node)
{
    /// <summary>The memory of the unanswered items, in bytes, at which callers must stop sending.</summary>
    private const long MaxPendingBytes = 4 << 20;

    /// <summary>The estimated memory of one item in bytes, in addition to its key.</summary>
    private const int ItemOverheadBytes = 256;

    /// <summary>The total key size, in bytes, at which no more keys are added to a request.</summary>
    private const int MaxKeyBytesPerRequest = 32 << 10;

    private static readonly TimeSpan ReplyTimeout = TimeSpan.FromSeconds(3);

    private readonly Dictionary<MemberLink, List<PeerItem>> _unsent = [];
    private long _pendingBytes;

    /// <summary>Whether so many items are unanswered that callers must not add more.</summary>
    public bool IsBackedUp => Volatile.Read(ref _pendingBytes) >= MaxPendingBytes;

    /// <summary>Receives a member's reply to one request. Must not throw.</summary>
    public Action<MemberLink, PeerRequest, PeerReply>? OnReply { get; init; }

    /// <summary>Adds an item for the next <see cref="Flush"/>, unless the member is down. Not thread-safe.</summary>
    public void Add(MemberLink member, in PeerItem item)
    {
        if (member.State is LinkState.Down) return;
        (CollectionsMarshal.GetValueRefOrAddDefault(_unsent, member, out _) ??= []).Add(item);
    }

    /// <summary>Starts sending the added items. Not thread-safe.</summary>
    public void Flush(ulong ringChecksum)
    {
        foreach ((MemberLink member, List<PeerItem> items) in _unsent)
        {
            node.Tasks.Observe(SendAsync(member, items, ringChecksum));
        }

        _unsent.Clear();
    }

    private static PeerItem[] TakeRequestItems(List<PeerItem> items, int first)
    {
        int maxCount = Math.Min(items.Count - first, PeerRequest.MaxReportedReads);
        int count = 0;
        for (int keyBytes = 0; count < maxCount && keyBytes < MaxKeyBytesPerRequest; count++)
        {
            keyBytes += items[first + count].Key.Bytes.Length;
        }

        return CollectionsMarshal.AsSpan(items).Slice(first, count).ToArray();
    }

    private async Task SendAsync(MemberLink member, List<PeerItem> items, ulong ringChecksum)
    {
        long bytes = items.Sum(static item => (long)item.Key.Bytes.Length + ItemOverheadBytes);
        Interlocked.Add(ref _pendingBytes, bytes);
        try
        {
            for (int sent = 0; sent < items.Count;)
            {
                var header = new PeerHeader(ringChecksum, node.Clock.Now, IsRedirected: false, NotAfter: 0);
                var request = new PeerRequest(operation, group, header, TakeRequestItems(items, sent));
                PeerReply reply = await member.SendAsync(request, ReplyTimeout, CancellationToken.None);
                OnReply?.Invoke(member, request, reply);
                sent += request.Items.Length;
            }
        }
        catch (Exception exception)
            when (exception is PeerException or ObjectDisposedException or OperationCanceledException)
        {
            // Drop the remaining items. The link has counted the failure, or has been closed.
        }
        finally
        {
            Interlocked.Add(ref _pendingBytes, -bytes);
        }
    }
}
