using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Http.Limits;

namespace Pinyon.Server.Tests.Http.Limits;

public sealed class WriteTimeoutPipeTests
{
    [Fact]
    public async Task A_write_that_stays_unread_for_a_minute_closes_the_connection()
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        var time = new FakeTimeProvider();
        await using var connection = new Connection();
        var output = new WriteTimeoutPipe(connection, permit: null, time);
        ValueTask<FlushResult> write = output.WriteAsync(new byte[1 << 20], cancellation);
        time.Advance(TimeSpan.FromSeconds(59));
        connection.Input.AdvanceTo((await connection.Input.ReadAsync(cancellation)).Buffer.End);
        await write;

        _ = output.WriteAsync(new byte[1 << 20], cancellation).AsTask();

        time.Advance(TimeSpan.FromSeconds(59));
        connection.IsAborted.ShouldBeFalse();
        time.Advance(TimeSpan.FromSeconds(1));
        connection.IsAborted.ShouldBeTrue();
    }

    private sealed class Connection : DefaultConnectionContext, IDuplexPipe
    {
        private readonly Pipe _pipe = new();

        public Connection() => Transport = this;

        public bool IsAborted { get; private set; }

        public PipeReader Input => _pipe.Reader;

        public PipeWriter Output => _pipe.Writer;

        public override void Abort(ConnectionAbortedException abortReason) => IsAborted = true;
    }
}
