using System.Collections.Concurrent;
using Pinyon.Messages;
using Pinyon.Peering.Tests.Hosting;

namespace Pinyon.Peering.Tests.Connections;

/// <summary>Tests a request that blocks the reading thread, as when it waits for a key lock or for memory.</summary>
[Trait("Tier", "integration")]
public sealed class BlockedHandlerTests : IPeerHandler, IDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    private readonly SemaphoreSlim _blocked = new(0);
    private readonly SemaphoreSlim _released = new(0);
    private readonly ConcurrentQueue<string> _handled = [];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _blocked.Dispose();
        _released.Dispose();
    }

    [Fact]
    public async Task A_ping_bypasses_a_blocked_request_while_other_requests_stay_in_order()
    {
        await using PeerHost host = await PeerHost.StartAsync(this, TestPeering.RealTime);
        using var transport = new PeerTransport(TestPeering.RealTime);
        IPeer peer = ((IPeerTransport)transport).Connect(new Member("node1", $"127.0.0.1:{host.Address.Port}"));
        string[] keys = ["block", .. Enumerable.Range(0, 100).Select(number => $"key{number}")];
        for (int round = 0; round < 2; round++)
        {
            _handled.Clear();
            Task[] requests = [.. keys.Select(key =>
                SendAsync(new PeerRequest(PeerOperation.Get, "group", PeerRequests.Header, [new PeerItem(key)])))];
            await _blocked.WaitAsync(Token);
            try
            {
                await SendAsync(PeerRequest.CreatePing(clock: 1));
                _handled.ShouldBeEmpty();
            }
            finally
            {
                _released.Release();
            }

            await Task.WhenAll(requests);
            _handled.ShouldBe(keys);
        }

        Task SendAsync(PeerRequest request) => peer.SendAsync(request, Timeout, Token).AsTask();
    }

    ValueTask<PeerReply> IPeerHandler.HandleAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        foreach (PeerItem item in request.Items) Handle(item.Key.ToString());
        return new(new PeerReply(1, 2, [.. request.Items.Select(_ => new PeerResult(PeerStatus.NotFound))]));
    }

    private void Handle(string key)
    {
        if (key is "block")
        {
            _blocked.Release();
            _released.Wait(Timeout, CancellationToken.None);
        }

        _handled.Enqueue(key);
    }
}
