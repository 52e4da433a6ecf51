using Pinyon.Messages;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Intercepts the traffic between a node and the network. Once the process is stopped, it neither sends nor receives.
/// </summary>
internal sealed class SimulatedProcess(IPeerTransport network) : IPeerTransport, IPeerHandler
{
    private static readonly AsyncLocal<SimulatedProcess> Answering = new();

    /// <summary>
    /// The newest protocol version that the process advertises. It also supports the previous version.
    /// </summary>
    public int Protocol { get; init; } = ProtocolVersions.Current;

    /// <summary>
    /// A description of how the node forwarded a request or sent one without a deadline, or null if it did neither.
    /// </summary>
    public string? Violation { get; private set; }

    /// <summary>The request handler of the node.</summary>
    public IPeerHandler? Handler { get; set; }

    /// <summary>Receives a line for each completed call. Null disables tracing.</summary>
    public Action<string>? Trace { get; init; }

    /// <summary>The writes to other members that have no reply yet.</summary>
    public List<(string To, PeerRequest Request)> Writes { get; } = [];

    public bool WasCutOff { get; set; }

    public bool IsStopped => Stopping.IsCancellationRequested;

    public CancellationTokenSource Stopping { get; } = new();

    public MessageBudgets Budgets => network.Budgets;

    public PeerHello Hello => WithVersions(Handler!.Hello);

    public IEnumerable<GroupWatermarks> Watermarks => Handler!.Watermarks;

    public IGroupExchange? Groups => Handler!.Groups;

    public IClientNodeSession AcceptClient(string name, IPeer client) =>
        new Session(this, Handler!.AcceptClient(name, new Peer(this, Member.ForClient(name), client)));

    public void Stop() => Stopping.Cancel();

    public void OnWatermarksReceived(GroupWatermarks watermarks) => Handler!.OnWatermarksReceived(watermarks);

    public IPeer Connect(Member member, IPeerObserver? observer = null) =>
        new Peer(this, member, network.Connect(member, new Observer(this, observer)));

    public ValueTask<PeerReply> HandleAsync(PeerRequest request, CancellationToken cancellationToken) =>
        HandleAsync(Handler!, request, cancellationToken);

    private async ValueTask<PeerReply> HandleAsync(
        IPeerHandler handler, PeerRequest request, CancellationToken cancellationToken)
    {
        Answering.Value = this;
        PeerReply? reply = IsStopped ? null : await handler.HandleAsync(request, cancellationToken);
        return IsStopped ? throw Ended() : reply!;
    }

    private static PeerException Ended() => new(PeerFailure.Unreachable, "The process has ended.");

    private PeerHello WithVersions(PeerHello hello) =>
        hello with { MinVersion = Protocol - 1, MaxVersion = Protocol };

    private void Check(PeerOperation operation, TimeSpan timeout)
    {
        if (operation.IsForOwner() && Answering.Value == this) Violation =
            $"The node forwarded a member's {operation}.";
        if (timeout < TimeSpan.Zero || timeout > TimeSpan.FromMinutes(1)) Violation = $"A {operation} had no deadline.";
    }

    private sealed class Session(SimulatedProcess process, IClientNodeSession inner) : IClientNodeSession
    {
        public ValueTask<PeerReply> HandleAsync(PeerRequest request, CancellationToken cancellationToken) =>
            process.HandleAsync(inner, request, cancellationToken);

        public void Dispose() => inner.Dispose();
    }

    private sealed class Observer(SimulatedProcess process, IPeerObserver? link) : IPeerObserver
    {
        public PeerHello Hello => process.WithVersions(link?.Hello ?? PeerHello.Unknown);

        public IEnumerable<GroupWatermarks> Watermarks => link?.Watermarks ?? [];

        public IGroupExchange? Groups => link?.Groups;

        public IPeerHandler? ClientHandler => link?.ClientHandler;

        public TimeSpan GracePeriod => link?.GracePeriod ?? TimeSpan.Zero;

        public void OnDisconnected() => link?.OnDisconnected();

        public void OnWatermarksReceived(GroupWatermarks watermarks) => link?.OnWatermarksReceived(watermarks);

        public void OnConnected(PeerHello hello) => link?.OnConnected(hello);

        public void OnReply(PeerReply reply) => link?.OnReply(reply);

        public void OnFailure(PeerException exception, PeerRequest? request) => link?.OnFailure(exception, request);
    }

    private sealed class Frame(Peer peer, IFrameSender inner) : IFrameSender
    {
        public int Count => inner.Count;

        public void OnDetached(int position, ReplyAwaiter awaitReply) =>
            inner.OnDetached(
                position, (request, timeout, token) => peer.TrackAsync(awaitReply, request, timeout, token));
    }

    private sealed class Peer(SimulatedProcess process, Member to, IPeer inner) : IPeer
    {
        public int Version => inner.Version;

        public TimeSpan? TimeUntilUnresponsive => inner.TimeUntilUnresponsive;

        public ValueTask<PeerReply> SendAsync(
            PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
        {
            if (process.IsStopped) return ValueTask.FromException<PeerReply>(Ended());
            process.Check(request.Operation, timeout);
            if (request.FrameSender is { } sender) request = request with { FrameSender = new Frame(this, sender) };
            return TrackAsync(inner.SendAsync, request, timeout, cancellationToken);
        }

        // Await here, because the node's handling of a reply from a peer connection might continue on the thread pool.
        public async ValueTask<PeerReply> TrackAsync(
            ReplyAwaiter send, PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
        {
            bool isWrite = request.Operation is PeerOperation.Set or PeerOperation.Delete
                or PeerOperation.WriteProcedure or PeerOperation.UpdateProcedure or PeerOperation.ControlTransaction;
            if (isWrite) process.Writes.Add((to.Name, request));
            process.Trace?.Invoke($"{MessageText.Of(to, request)} is sent");
            try
            {
                PeerReply reply = await send(request, timeout, cancellationToken);
                process.Trace?.Invoke(MessageText.Of(to, request, reply));
                return reply;
            }
            catch (PeerException fault) when (process.Trace is not null)
            {
                process.Trace($"{MessageText.Of(to, request)} fails: {fault.Message}");
                throw;
            }
            finally
            {
                if (isWrite) process.Writes.Remove((to.Name, request));
            }
        }

        public void Dispose() => inner.Dispose();
    }
}
