using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Loaders;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Loaders;

/// <summary>Connects in virtual time to listeners on loopback, some of which drop packets or refuse them.</summary>
public sealed class AddressRacerTests : IDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly List<Socket> _sockets = [];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _sockets.ForEach(socket => socket.Dispose());

    [Fact]
    public async Task The_next_address_is_tried_after_250_ms()
    {
        IPEndPoint working = Listen(backlog: 8);
        Queue<IPEndPoint> untried = new([await ListenAndDropAsync(), working]);
        Task<Socket> race = AddressRacer.RaceAsync(untried, _time, Cancellation);

        _time.Advance(TimeSpan.FromMilliseconds(249));
        untried.ShouldBe([working]);
        _time.Advance(TimeSpan.FromMilliseconds(1));

        using Socket socket = await race.WaitAsync(TimeSpan.FromSeconds(20), TimeProvider.System, Cancellation);
        ((IPEndPoint)socket.RemoteEndPoint!).Port.ShouldBe(working.Port);
    }

    [Fact]
    public async Task A_refused_attempt_starts_the_next_one_at_once_and_the_last_error_is_reported()
    {
        var closed = new IPEndPoint(IPAddress.Loopback, Ports.Next());

        using Socket socket = await AddressRacer.RaceAsync(new([closed, Listen(backlog: 8)]), _time, Cancellation);
        var error = await Should.ThrowAsync<SocketException>(
            AddressRacer.RaceAsync(new([closed, closed]), _time, Cancellation));

        (socket.Connected, error.SocketErrorCode).ShouldBe((true, SocketError.ConnectionRefused));
    }

    [Fact]
    public async Task A_cancellation_ends_the_attempts()
    {
        using var timeout = new CancellationTokenSource();
        Task<Socket> race = AddressRacer.RaceAsync(new([await ListenAndDropAsync()]), _time, timeout.Token);

        await timeout.CancelAsync();

        await Should.ThrowAsync<OperationCanceledException>(race);
    }

    private IPEndPoint Listen(int backlog)
    {
        var listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        _sockets.Add(listener);
        listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        listener.Listen(backlog);
        return (IPEndPoint)listener.LocalEndPoint!;
    }

    private async Task<IPEndPoint> ListenAndDropAsync()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Only Linux drops packets when a backlog is full.");
        IPEndPoint endpoint = Listen(backlog: 0);
        var filler = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        _sockets.Add(filler);
        await filler.ConnectAsync(endpoint, Cancellation);
        return endpoint;
    }
}
