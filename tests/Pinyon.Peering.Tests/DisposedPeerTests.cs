using Pinyon.Messages;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;

namespace Pinyon.Peering.Tests;

/// <summary>Checks that disposing a peer fails its calls immediately, at whatever stage they are waiting.</summary>
public sealed class DisposedPeerTests : IAsyncLifetime
{
    private const int Large = 900_000;
    private const long Quarter = 2 << 20;

    private static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(30);

    private readonly ManualTimeProvider _time = new();
    private readonly PeerTransport _transport;
    private readonly HeldPeerHandler _held = new() { Padding = Large };
    private PeerHost _host = null!;
    private IPeer _peer = null!;

    public DisposedPeerTests() => _transport = new PeerTransport(TestPeering.Untimed with
    {
        MaxMessageBytes = 4 << 20,
        MaxInFlightBytes = 4 * Quarter,
        TimeProvider = _time,
    });

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _host = await PeerHost.StartAsync(_held);
        var member = new Member("node2", $"127.0.0.1:{_host.Address.Port}");
        _peer = ((IPeerTransport)_transport).Connect(member);
    }

    public async ValueTask DisposeAsync()
    {
        _held.Release();
        _transport.Dispose();
        await _host.DisposeAsync();
    }

    [Theory]
    [InlineData(1)]
    [InlineData(100_000)]
    public async Task Disposing_a_peer_fails_a_pending_request_as_unreachable(int length)
    {
        _held.Hold();
        Task<PeerReply> asked = SendAsync(PeerRequests.Set("k"u8, new byte[length]));
        await _held.Arrived;

        _peer.Dispose();

        (await GetFailureAsync(asked)).WasNeverSent.ShouldBeFalse();
    }

    [Fact]
    public async Task Disposing_a_peer_fails_a_reply_that_waits_for_memory_and_leaks_no_budget()
    {
        BudgetReservation all = _transport.Budgets.RepliesReceived.ReserveNow(Quarter)!;
        Task<PeerReply> asked = SendAsync(PeerRequests.Get([1], [2]));
        await Wait.UntilAsync(() => _transport.Budgets.RepliesReceived.Statistics.Waiting > 0);

        _peer.Dispose();

        await GetFailureAsync(asked);
        await Wait.UntilAsync(() => _transport.Budgets.RepliesReceived.Statistics.Waiting == 0);
        all.Dispose();
        _transport.Budgets.RepliesReceived.Statistics.Bytes.ShouldBe(0);
    }

    private Task<PeerReply> SendAsync(PeerRequest request) => _peer.SendAsync(request, LongTimeout, Token).AsTask();

    private static async Task<PeerException> GetFailureAsync(Task<PeerReply> asked)
    {
        var fault = await Should.ThrowAsync<PeerException>(asked.WaitAsync(LongTimeout, TimeProvider.System, Token));
        fault.Failure.ShouldBe(PeerFailure.Unreachable);
        return fault;
    }
}
