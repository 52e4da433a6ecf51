using System.Runtime.InteropServices;
using Pinyon.Messages;
using Pinyon.Views;

namespace Pinyon.PubSub;

/// <summary>
/// Sends the items of one operation to one member in order. One request is in flight at a time, and the items that
/// arrive meanwhile share the next request.
/// </summary>
/// <remarks>
/// Nothing is retried. A failed request also fails the requests behind it, so that an unresponsive member delays an
/// item by one timeout at most.
/// </remarks>
/// <param name="link">The link to the member.</param>
/// <param name="operation">The operation of all requests.</param>
/// <param name="timeout">The time to wait for each reply.</param>
/// <param name="maxBytes">The memory of the queued items from which the queue is full.</param>
/// <param name="views">The source of the current cluster view.</param>
/// <param name="node">The node's shared clocks and tasks.</param>
internal sealed class LinkQueue(
    MemberLink link, PeerOperation operation, TimeSpan timeout, long maxBytes, ViewPublisher views, NodeContext node)
{
    /// <summary>The memory of a queued item apart from its key and value.</summary>
    private const int BytesPerItem = 192;

    /// <summary>The size up to which items share a request. Such a request fits the peer connection.</summary>
    private const int MaxRequestBytes = 48 << 10;

    private readonly OrderedLock _lock = new();
    private readonly Queue<Request> _requests = [];
    private Request? _open;
    private long _bytes;
    private bool _isSending;
    private volatile Task _completion = Task.CompletedTask;

    /// <summary>
    /// Receives the results of each request, or null if it failed, before the request's callers do. The calls are made
    /// one at a time, without a lock.
    /// </summary>
    public Action<PeerResult[]?>? OnCompleted { get; init; }

    /// <summary>Whether the queued items have reached <see cref="MemoryPlan.QueueBytes"/>.</summary>
    public bool IsFull => Volatile.Read(ref _bytes) >= maxBytes;

    /// <summary>A task that completes when all items that are queued now have been answered or have failed.</summary>
    public Task Completion => _completion;

    /// <summary>
    /// Queues items, even if the queue <see cref="IsFull"/>. The caller may hold locks, because the items are never
    /// sent on its stack.
    /// </summary>
    /// <param name="group">The group that the request names.</param>
    /// <param name="items">At least one item. The keys and values must stay unchanged until they are sent.</param>
    /// <returns>The ticket of the last item.</returns>
    public Ticket Enqueue(string group, params ReadOnlySpan<PeerItem> items)
    {
        Ticket ticket = default;
        bool wasSending;
        using (_lock.Enter())
        {
            foreach (PeerItem item in items) ticket = AddLocked(group, item);
            wasSending = _isSending;
            _isSending = true;
        }

        if (!wasSending) node.Tasks.Run(SendAllAsync);
        return ticket;
    }

    private Ticket AddLocked(string group, in PeerItem item)
    {
        long bytes = BytesPerItem + item.KeyBytes + item.Length;
        if (_open is null || _open.Group != group || _open.Bytes + bytes > MaxRequestBytes)
        {
            _open = new Request(group);
            _requests.Enqueue(_open);
            _completion = _open.Results.Task;
        }

        _open.Items.Add(item);
        _open.Bytes += bytes;
        Interlocked.Add(ref _bytes, bytes);
        return new Ticket(_open.Results.Task, _open.Items.Count - 1);
    }

    private async Task SendAllAsync()
    {
        while (TakeNext() is { } request)
        {
            PeerResult[]? results = await SendAsync(request);
            Request[] completed = results is null ? [request, .. TakeAll()] : [request];
            OnCompleted?.Invoke(results);
            foreach (Request each in completed)
            {
                Interlocked.Add(ref _bytes, -each.Bytes);
                each.Results.SetResult(results);
            }
        }
    }

    private Request? TakeNext()
    {
        using (_lock.Enter())
        {
            _isSending = _requests.TryDequeue(out Request? request);
            if (request == _open) _open = null;
            return request;
        }
    }

    private Request[] TakeAll()
    {
        using (_lock.Enter())
        {
            Request[] all = [.. _requests];
            _requests.Clear();
            _open = null;
            return all;
        }
    }

    private async ValueTask<PeerResult[]?> SendAsync(Request request)
    {
        // Each request gets a higher clock than the previous one, by which the member can recognize a late request.
        ClusterView view = views.Current;
        var header = new PeerHeader(view.RingChecksum, node.Clock.Next(), IsRedirected: false, NotAfter: 0)
        {
            Sender = view.Self.Name,
        };
        try
        {
            using PeerReply reply = await link.SendAsync(
                new PeerRequest(operation, request.Group, header, [.. request.Items]), timeout, CancellationToken.None);
            return reply.Results.Length == request.Items.Count ? reply.Results : null;
        }
        catch (Exception)
        {
            // Report every exception as a failed request, because an escaping one would stop the queue forever. The
            // link has already counted a PeerException.
            return null;
        }
    }

    /// <summary>Identifies the result of one queued item.</summary>
    /// <param name="Results">The results of the item's request, or null if it failed. The task never fails.</param>
    /// <param name="Index">The item's position in its request.</param>
    [StructLayout(LayoutKind.Auto)]
    public readonly record struct Ticket(Task<PeerResult[]?> Results, int Index)
    {
        /// <summary>Waits for the item's result. Returns null if its request failed.</summary>
        public async ValueTask<PeerResult?> GetResultAsync() => (await Results)?[Index];
    }

    private sealed class Request(string group)
    {
        public string Group => group;

        public List<PeerItem> Items { get; } = [];

        public long Bytes { get; set; }

        public TaskCompletionSource<PeerResult[]?> Results { get; } = new();
    }
}
