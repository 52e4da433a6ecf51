using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit.Network;

namespace Pinyon.Simulation.Tests.VirtualTime;

/// <summary>Tests two members that use the real protocols over an in-memory network.</summary>
public sealed class SimulatedNetworkTests : IPeerHandler
{
    private static readonly Member Client = new("client", "client:1");
    private static readonly Member Server = new("server", "server:1");
    private static readonly TimeSpan Latency = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan Large = TimeSpan.FromSeconds(30);

    private readonly ManualTimeProvider _time = new();
    private readonly List<int> _taken = [];

    [Theory]
    [InlineData(10)]
    [InlineData(200_000)]
    public void A_value_of_any_length_survives_a_round_trip(int length) => Run(async (_, server) =>
    {
        byte[] value = [.. Enumerable.Range(0, length).Select(i => (byte)i)];

        using PeerReply reply = await server.SendAsync(Set(value), Large, CancellationToken.None);
        PeerReply whole = reply.IsStreamed ? await reply.ReadToEndAsync(CancellationToken.None) : reply;

        _taken.ShouldBe([length]);
        whole.Results[0].Value.ToArray().ShouldBe(value);
    });

    [Fact]
    public void A_broken_connection_loses_the_reply_to_an_executed_request() => Run(async (network, server) =>
    {
        await server.SendAsync(Set([1]), Large, CancellationToken.None);
        Task<PeerReply> asked = server.SendAsync(Set([1, 2]), Large, CancellationToken.None).AsTask();
        await Task.Delay(Latency * 1.5, _time);

        network.BreakConnections(Client, Server);

        (await FaultAsync(asked)).Failure.ShouldBe(PeerFailure.Unreachable);
        _taken.ShouldBe([1, 2]);
    });

    [Theory]
    [InlineData(10)]
    [InlineData(200_000)]
    public void A_request_over_a_partitioned_link_fails_in_about_two_seconds(int length) =>
        Run(async (network, server) =>
        {
            await server.SendAsync(Set([1]), Large, CancellationToken.None);
            TimeSpan began = _time.Elapsed;
            network.SetLink(Server, Client, InProcessLinkState.Silent);

            PeerException fault = await FaultAsync(
                server.SendAsync(Set(new byte[length]), Large, CancellationToken.None).AsTask());

            fault.Failure.ShouldBe(PeerFailure.Unreachable);
            (_time.Elapsed - began).ShouldBeInRange(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(3));
        });

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(false, false)]
    public void Both_networks_deliver_a_message_once_a_brief_partition_has_healed(bool hasConnections, bool isReply) =>
        VirtualTimeContext.Run(_time, TimeSpan.FromMinutes(1), async () =>
        {
            ISimulatedNetwork network = CreateNetwork(hasConnections);
            IPeer server = Connect(network);
            await server.SendAsync(Set([1]), Large, CancellationToken.None);
            (Member from, Member to) = isReply ? (Server, Client) : (Client, Server);
            network.SetLink(from, to, InProcessLinkState.Silent);
            Task<PeerReply> asked = server.SendAsync(Set([1, 2]), Large, CancellationToken.None).AsTask();
            await Task.Delay(TimeSpan.FromMilliseconds(700), _time);
            asked.IsCompleted.ShouldBeFalse();

            network.SetLink(from, to, InProcessLinkState.Up);

            (await asked).Results[0].Value.ToArray().ShouldBe([1, 2]);
            _taken.ShouldBe([1, 2]);
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void No_network_delivers_a_dropped_message_to_a_process_that_has_exited(bool hasConnections) =>
        VirtualTimeContext.Run(_time, TimeSpan.FromMinutes(1), async () =>
        {
            ISimulatedNetwork network = CreateNetwork(hasConnections);
            IPeer server = Connect(network);
            await server.SendAsync(Set([1]), Large, CancellationToken.None);
            network.SetLink(Client, Server, InProcessLinkState.Silent);
            Task<PeerReply> asked = server.SendAsync(Set([1, 2]), Large, CancellationToken.None).AsTask();
            await Task.Delay(Latency * 2, _time);

            network.StopMember(Server);
            network.SetLink(Client, Server, InProcessLinkState.Refused);

            (await FaultAsync(asked)).Failure.ShouldBe(PeerFailure.Unreachable);
            _taken.ShouldBe([1]);
        });

    ValueTask<PeerReply> IPeerHandler.HandleAsync(PeerRequest request, CancellationToken cancellationToken) =>
        AnswerAsync(request, cancellationToken);

    private async ValueTask<PeerReply> AnswerAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        PeerItem item = request.Items[0];
        byte[] value = item.Value.ToArray();
        if (item.Stream is { } stream)
        {
            value = new byte[stream.Length];
            await stream.FillAsync(value, cancellationToken);
        }

        _taken.Add(value.Length);
        return new PeerReply(1, 2, [new PeerResult(PeerStatus.Found, value)]);
    }

    private static PeerRequest Set(byte[] value) => new(
        PeerOperation.Set, "group", new PeerHeader(1, 2, IsRedirected: false, NotAfter: 3), [new PeerItem("k", value)]);

    private static async Task<PeerException> FaultAsync(Task<PeerReply> asked)
    {
        try
        {
            await asked;
        }
        catch (PeerException fault)
        {
            return fault;
        }

        throw new InvalidOperationException("It did not fail.");
    }

    private void Run(Func<SimulatedNetwork, IPeer, Task> test) =>
        VirtualTimeContext.Run(_time, TimeSpan.FromMinutes(1), async () =>
        {
            var network = new SimulatedNetwork(_time, () => Latency);
            await test(network, Connect(network));
        });

    private ISimulatedNetwork CreateNetwork(bool hasConnections) =>
        hasConnections ? new SimulatedNetwork(_time, () => Latency) : new InProcessTransport(_time);

    private IPeer Connect(ISimulatedNetwork network)
    {
        network.CreateTransport(Server, _time);
        network.Listen(Server, this);
        return new SimulatedProcess(network.CreateTransport(Client, _time)).Connect(Server);
    }
}
