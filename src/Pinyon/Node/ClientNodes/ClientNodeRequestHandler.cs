using System.Diagnostics.CodeAnalysis;
using Pinyon.Groups;
using Pinyon.Invalidation;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.PubSub;
using Pinyon.Reports;
using Pinyon.Views;

namespace Pinyon.ClientNodes;

/// <summary>Handles the requests that members send to a client over the client's own connections.</summary>
internal sealed class ClientNodeRequestHandler(
    ClusterConnector connector, GroupRegistry groups, PubSubService channels, NodeContext node) : IPeerHandler
{
    /// <summary>The number of published messages that are remembered, because every member passes each on.</summary>
    private const int MaxRecentMessages = PubSubService.MaxConcurrentMessages;

    private readonly OrderedLock _deliveriesLock = new();
    private readonly Dictionary<(string Sender, ulong Clock), Task> _deliveries = [];
    private readonly Queue<(string Sender, ulong Clock)> _recentMessages = [];

    public required MemberReporter Reporter { get; init; }

    public required ViewPublisher Views { get; init; }

    /// <summary>The budget of large replies.</summary>
    public required MemoryBudget Budget { get; init; }

    public ValueTask<PeerReply> HandleAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        Task<PeerReply> reply = ExecuteAsync(request);
        node.Tasks.Observe(reply); // An outgoing connection has no logger for failures.
        return new(reply);
    }

    private async Task<PeerReply> ExecuteAsync(PeerRequest request)
    {
        node.Clock.Observe(request.Header.Clock);
        LocalGroup? group = groups.Find(request.Group);
        bool isConfirmed = true;
        switch (request.Operation)
        {
            case PeerOperation.Invalidate or PeerOperation.InvalidateSlots:
                group?.NearCache?.Invalidate(request.Items);
                break;
            case PeerOperation.AnnounceRemoval:
                isConfirmed = group?.NearCache?.Removals.TryAnnounce(request.Items[0], request.Header.Clock) ?? true;
                break;
            case PeerOperation.PrepareRemoval or PeerOperation.CommitRemoval:
                PeerStatus status = await TagRemovalParticipant.HandleAsync(request, groups.Find, Views, node);
                isConfirmed = status is PeerStatus.Ok;
                break;
            case PeerOperation.Clear or PeerOperation.RemoveTag or PeerOperation.RemovePrefix:
                group?.Invalidator.Apply(request.Operation, request.Items[0], notAfter: ulong.MaxValue);
                break;
            case PeerOperation.Publish:
                await DeliverOnceAsync(request);
                break;
            case PeerOperation.UpdateTopology:
                await connector.OnTopologyAsync(request.Header.Sender, (Topology)request.Items[0].Detail!);
                break;
            case PeerOperation.GetReport:
                (PeerResult[] report, BudgetReservation share) =
                    await Reporter.HandleAsync(request, Budget, CancellationToken.None);
                return new PeerReply(RingChecksum: 0, node.Clock.Now, report) { Reservation = share };
            default:
                isConfirmed = false;
                break;
        }

        var result = new PeerResult(isConfirmed ? PeerStatus.Ok : PeerStatus.NotFound);
        return new PeerReply(RingChecksum: 0, node.Clock.Now, Array.ConvertAll(request.Items, _ => result));
    }

    [SuppressMessage("Usage", "MA0100", Justification = OrderedLock.TaskOutlivesLock)]
    private Task DeliverOnceAsync(PeerRequest request)
    {
        // The publisher has notified its own subscribers.
        if (request.Header.Sender == node.Self!.Name) return Task.CompletedTask;
        (string, ulong) id = (request.Header.Sender, request.Header.Clock);
        using (_deliveriesLock.Enter())
        {
            if (_deliveries.TryGetValue(id, out Task? delivery)) return delivery;
            if (_recentMessages.Count == MaxRecentMessages) _deliveries.Remove(_recentMessages.Dequeue());
            _recentMessages.Enqueue(id);
            return _deliveries[id] = DeliverAsync();
        }

        async Task DeliverAsync()
        {
            await IoThread.LeaveAsync(); // Leave the lock, because subscribers are the application's code.
            await channels.ReceiveAsync(request.Items[0]);
        }
    }
}
