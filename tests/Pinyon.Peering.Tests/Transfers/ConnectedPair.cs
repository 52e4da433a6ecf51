using System.Buffers;
using Microsoft.Extensions.Logging;
using Pinyon.Messages;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Connections.Serving;
using Pinyon.Peering.Transfers;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit.Network;
using Pinyon.Values;

namespace Pinyon.Peering.Tests.Transfers;

/// <summary>Both sides of one peer connection in virtual time. They share their budgets and their handler.</summary>
internal sealed class ConnectedPair : IPeerHandler
{
    public const int MaxMessageBytes = 60 << 20;
    public const int WindowBytes = 512 << 10;
    public const long BudgetBytes = 1 << 30;

    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private readonly Requester _acceptorsClient;
    private readonly Task _reading;

    private ConnectedPair(ManualTimeProvider time, double bytesPerSecond)
    {
        Time = time;
        Budgets = new MessageBudgets(4 * BudgetBytes, time);
        var limits = new TransferLimits(Budgets, MaxMessageBytes, WindowBytes);
        var port = new PeerPortContext(this, Log.CreateLogger(LogLevel.Warning), time) { Limits = limits };
        var options = new PeerConnectionOptions { Time = time, Limits = limits };
        var member = new Member("node1", "127.0.0.1:1");
        (ClientsEnd, ServersEnd) = InMemoryConnection.Make(time, TimeSpan.FromMilliseconds(1), bytesPerSecond);
        Client = new OutboundConnection(member, options, observer: null);
        Server = new InboundConnection(port, ServersEnd);
        Client.Multiplexer.Responder = new Responder(Client.Multiplexer, port, CancellationToken.None);
        Server.Multiplexer.Requester = _acceptorsClient =
            new Requester(Server.Multiplexer, member, options, observer: null, hasAccepted: true);
        _reading = Task.WhenAll(
            InMemoryConnectionDriver.RunClientAsync(Client, ClientsEnd),
            InMemoryConnectionDriver.ServeAsync(Server, ServersEnd));
    }

    public ManualTimeProvider Time { get; }

    public MessageBudgets Budgets { get; }

    public FakeLogCollector Log { get; } = new();

    public OutboundConnection Client { get; }

    public InboundConnection Server { get; }

    public InMemoryConnection ClientsEnd { get; }

    public InMemoryConnection ServersEnd { get; }

    /// <summary>The value of every key that is read.</summary>
    public byte[] Value { get; set; } = [];

    /// <summary>Replaces the stream over <see cref="Value"/>.</summary>
    public ValueStream? Stream { get; set; }

    /// <summary>The detail of every result.</summary>
    public PeerDetail? Detail { get; set; }

    /// <summary>The values that have been received completely.</summary>
    public List<byte[]> Written { get; } = [];

    /// <summary>Awaited before each request is handled.</summary>
    public Func<CancellationToken, Task> OnRequest { get; set; } = static _ => Task.CompletedTask;

    /// <summary>Runs a test, and checks that all memory is free 10 ms after its end.</summary>
    public static void Run(
        Func<ConnectedPair, Task> test, double bytesPerSecond = double.PositiveInfinity, bool awaitsHandshake = true)
    {
        var time = new ManualTimeProvider();
        VirtualTimeContext.Run(time, TimeSpan.FromMinutes(10), async () =>
        {
            var pair = new ConnectedPair(time, bytesPerSecond);
            if (awaitsHandshake) await pair.PassAsync(10);
            await test(pair);
            await pair.PassAsync(10);
            pair.ShouldHoldNothing();
            pair.Client.Close(PeerFailure.Unreachable, "the test is over");
            pair.Server.Dispose();
            await pair._reading;
        });
    }

    public static byte[] Encode(TransferStart start)
    {
        var frame = new ArrayBufferWriter<byte>();
        TransferStart.Write(start, frame);
        return frame.WrittenSpan.ToArray();
    }

    /// <summary>Sends a frame of which the sender's state knows nothing.</summary>
    public static void Forge(Multiplexer sender, uint id, FrameType type, byte[] content) =>
        sender.Writer.TryAdd(id, type, content, static (bytes, frame) => frame.Write(bytes));

    /// <summary>Like <c>Should.ThrowAsync</c>, but does not continue on the thread pool.</summary>
    public static async Task<PeerException> FailAsync(Task task)
    {
        await EndAsync(task);
        return task.Exception.ShouldNotBeNull().InnerException.ShouldBeOfType<PeerException>();
    }

    public static async Task EndAsync(Task task) => await task.ConfigureAwait(
        ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);

    public Task PassAsync(int milliseconds) => Task.Delay(TimeSpan.FromMilliseconds(milliseconds), Time);

    /// <summary>Sends a request, and leaves a streamed value unread.</summary>
    public async Task<PeerReply> OpenAsync(PeerRequest request) =>
        await Client.SendAsync(request, Timeout, CancellationToken.None);

    public Task<PeerReply> SendAsync(PeerRequest request, bool fromAcceptor = false) =>
        CallAsync(request, fromAcceptor, CancellationToken.None);

    public async Task<PeerReply> CallAsync(PeerRequest request, bool fromAcceptor, CancellationToken token)
    {
        using PeerReply reply = await (fromAcceptor
            ? _acceptorsClient.SendAsync(request, Timeout, token)
            : Client.SendAsync(request, Timeout, token));
        return reply.IsStreamed ? await reply.ReadToEndAsync(token) : reply;
    }

    async ValueTask<PeerReply> IPeerHandler.HandleAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        await OnRequest(cancellationToken);
        foreach (PeerItem item in request.Items.Where(static item => item.Length > 0))
        {
            byte[] value = new byte[item.Length];
            item.Value.CopyTo(value);
            if (item.Stream is { } stream) await stream.FillAsync(value, cancellationToken);
            Written.Add(value);
        }

        var result = new PeerResult(PeerStatus.Found) { Detail = Detail };
        if (request.Operation is PeerOperation.Get)
        {
            result = request.Items.Length == 1
                ? result with { Stream = Stream ?? new MemoryValueStream(Value) }
                : result with { Value = Value };
        }

        return new PeerReply(1, 2, [.. request.Items.Select(_ => result)])
        {
            Reservation = Budgets.RepliesSent.ReserveNow(result.Length)!,
        };
    }

    private void ShouldHoldNothing()
    {
        MemoryBudget[] budgets =
            [Budgets.RequestsReceived, Budgets.UrgentRequests, Budgets.RepliesSent, Budgets.RepliesReceived];
        budgets.Select(budget => budget.Statistics.Bytes + budget.Statistics.Waiting).ShouldBe([0, 0, 0, 0]);
        foreach (Multiplexer side in new[] { Client.Multiplexer, Server.Multiplexer })
        {
            side.IsReceiving.ShouldBeFalse();
            side.Writer.GetTransfers().ShouldBeEmpty();
            side.Requester!.HasPendingRequests.ShouldBeFalse();
            (side.Responder is Responder server ? server.BufferedBytes : side.BufferedBytes).ShouldBe(0);
        }
    }
}
