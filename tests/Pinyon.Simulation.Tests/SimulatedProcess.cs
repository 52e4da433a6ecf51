using Pinyon.Messages;
using Pinyon.Messages.Budget;

namespace Pinyon.Simulation.Tests;

/// <summary>Stands between a node and the network; once it is stopped, nothing comes in or goes out.</summary>
internal sealed class SimulatedProcess(IPeerTransport network) : IPeerTransport, IPeerHandler
{
    private static readonly AsyncLocal<SimulatedProcess> Answering = new();

    /// <summary>The newest version of the protocol that it says it speaks; it also speaks the one before.</summary>
    public int Protocol { get; init; } = Member.CurrentProtocolVersion;

    /// <summary>How it has broken P1 or I7; null: it has not.</summary>
    public string? Offence { get; private set; }

    /// <summary>The node.</summary>
    public IPeerHandler? Handler { get; set; }

    /// <summary>Called when the node gives a silent member up, also one that is off its list already.</summary>
    public Action? GivesUp { get; init; }

    /// <summary>Gets a line for each call that has ended; null: none are made.</summary>
    public Action<string>? Trace { get; init; }

    /// <summary>Its writes to other members that have no answer yet.</summary>
    public List<(string To, PeerRequest Request)> Writes { get; } = [];

    public bool IsStopped => Stopping.IsCancellationRequested;

    public CancellationTokenSource Stopping { get; } = new();

    public MessageBudgets Budgets => network.Budgets;

    public PeerHello Hello => WithVersions(Handler!.Hello);

    public IEnumerable<GroupWatermarks> Watermarks => Handler!.Watermarks;

    public void Stop() => Stopping.Cancel();

    public void OnWatermarksReceived(GroupWatermarks watermarks) => Handler!.OnWatermarksReceived(watermarks);

    public IPeer Connect(Member member, IPeerObserver? observer = null) =>
        new Peer(this, member, network.Connect(member, new Observer(this, observer)));

    public async ValueTask<PeerReply> HandleAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        Answering.Value = this;
        PeerReply? reply = IsStopped ? null : await Handler!.HandleAsync(request, cancellationToken);
        return IsStopped ? throw Ended() : reply!;
    }

    private static PeerException Ended() => new(PeerFailure.Unreachable, "The process has ended.");

    private PeerHello WithVersions(PeerHello hello) =>
        hello with { MinVersion = Math.Max(Member.CurrentProtocolVersion, Protocol - 1), MaxVersion = Protocol };

    private void Check(PeerOperation operation, TimeSpan timeout)
    {
        if (operation.IsForOwner() && Answering.Value == this) Offence = $"It has sent on a member's {operation}.";
        if (timeout < TimeSpan.Zero || timeout > TimeSpan.FromMinutes(1)) Offence = $"A {operation} had no deadline.";
    }

    private sealed class Observer(SimulatedProcess process, IPeerObserver? link) : IPeerObserver
    {
        public PeerHello Hello => process.WithVersions(link?.Hello ?? PeerHello.Unknown);

        public IEnumerable<GroupWatermarks> Watermarks => link?.Watermarks ?? [];

        public void OnWatermarksReceived(GroupWatermarks watermarks) => link?.OnWatermarksReceived(watermarks);

        public void OnConnected(PeerHello hello) => link?.OnConnected(hello);

        public void OnReply(PeerReply reply) => link?.OnReply(reply);

        public void OnFailure(PeerException exception) => link?.OnFailure(exception);
    }

    private sealed class Peer(SimulatedProcess process, Member to, IPeer inner) : IPeer
    {
        // Awaited here: what the node makes of the reply of a lane might continue on the thread pool.
        public async ValueTask<PeerReply> SendAsync(
            PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
        {
            if (process.IsStopped) throw Ended();
            process.Check(request.Operation, timeout);
            bool isWrite = request.Operation is PeerOperation.Set or PeerOperation.Delete;
            if (isWrite) process.Writes.Add((to.Name, request));
            try
            {
                PeerReply reply = await inner.SendAsync(request, timeout, cancellationToken);
                process.Trace?.Invoke(MessageText.Of(to, request, reply));
                return reply;
            }
            catch (PeerException fault) when (IsLoss(request, fault) || process.Trace is not null)
            {
                process.Trace?.Invoke($"{MessageText.Of(to, request)} fails: {fault.Message}");
                if (IsLoss(request, fault)) process.GivesUp?.Invoke();
                throw;
            }
            finally
            {
                if (isWrite) process.Writes.Remove((to.Name, request));
            }
        }

        public void Dispose() => inner.Dispose();

        // A node that leaves does not log it, but still stands in for the member.
        private static bool IsLoss(PeerRequest request, PeerException fault) => fault.IsUnresponsive
            || (request is { Operation: PeerOperation.RenewReadLease, Header.RingChecksum: 0 } && fault.Failure is PeerFailure.TimedOut);
    }
}
