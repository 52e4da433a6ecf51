using System.IO.Pipelines;
using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Server.Http.Limits;
using Pinyon.Testing.InProcess;

namespace Pinyon.Server.Tests.Http.Limits;

public sealed class LimitedConnectionListenerTests
{
    private readonly ManualTimeProvider _time = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_failed_accept_is_retried_after_a_delay()
    {
        Connection connection = new();
        await using LimitedConnectionListener listener =
            Listener(1, () => throw new IOException("No memory."), () => connection);

        ValueTask<ConnectionContext?> accepting = listener.AcceptAsync(Cancellation);
        accepting.IsCompleted.ShouldBeFalse();
        _time.Advance(TimeSpan.FromMilliseconds(100));

        (await accepting).ShouldBe(connection);
    }

    [Fact]
    public async Task Accepting_a_connection_over_the_limit_closes_an_idle_connection()
    {
        Connection[] connections = [new(), new()];
        await using LimitedConnectionListener listener = Listener(1, () => connections[0], () => connections[1]);

        (await listener.AcceptAsync(Cancellation)).ShouldBe(connections[0]);
        (await listener.AcceptAsync(Cancellation)).ShouldBe(connections[1]);

        connections.Select(connection => connection.IsAborted).ShouldBe([true, false]);
    }

    [Fact]
    public async Task A_full_listener_with_no_idle_connection_drops_the_new_one_and_keeps_accepting()
    {
        Connection[] connections = [new(), new(), new()];
        await using LimitedConnectionListener listener = Listener(
            1, () => connections[0], () => connections[1], () => Leave(connections[0]), () => connections[2]);
        (await listener.AcceptAsync(Cancellation))!.Features.Get<ClientConnectionLimiter.Permit>()!.MarkActive();

        (await listener.AcceptAsync(Cancellation)).ShouldBeNull();
        (await listener.AcceptAsync(Cancellation)).ShouldBe(connections[2]);

        connections.Select(connection => connection.IsAborted).ShouldBe([false, true, false]);
    }

    private static ConnectionContext? Leave(ConnectionContext connection)
    {
        connection.Features.Get<ClientConnectionLimiter.Permit>()!.Dispose();
        return null;
    }

    private LimitedConnectionListener Listener(int most, params Func<ConnectionContext?>[] accepted) =>
        new(new ScriptedListener(accepted), new ClientConnectionLimiter(most), NullLogger.Instance, _time);

    /// <summary>A listener that returns a scripted sequence of accept results.</summary>
    private sealed class ScriptedListener(Func<ConnectionContext?>[] accepted) : IConnectionListener
    {
        private int _next;

        public EndPoint EndPoint { get; } = new IPEndPoint(IPAddress.Loopback, 1);

        public ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default) =>
            new(accepted[_next++]());

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => default;

        public ValueTask DisposeAsync() => default;
    }

    private sealed class Connection : DefaultConnectionContext
    {
        public Connection()
            : base("1", new DuplexPipe(), new DuplexPipe())
        {
        }

        public bool IsAborted { get; private set; }

        public override void Abort(ConnectionAbortedException abortReason) => IsAborted = true;
    }

    private sealed class DuplexPipe : IDuplexPipe
    {
        private readonly Pipe _pipe = new();

        public PipeReader Input => _pipe.Reader;

        public PipeWriter Output => _pipe.Writer;
    }
}
