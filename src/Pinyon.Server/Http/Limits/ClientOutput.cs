using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;

namespace Pinyon.Server.Http.Limits;

/// <summary>The output to a client, with a limit on how long it may stay unread.</summary>
/// <remarks>
/// A write waits only when the client does not read. The connection then counts as idle, so a new one can take its
/// place; and it ends if the wait lasts. The same holds for the last bytes before the connection is closed.
/// </remarks>
internal sealed class ClientOutput(ConnectionContext connection, ConnectionQueue.Ticket? ticket, TimeProvider time)
    : PipeWriter, IDuplexPipe
{
    private static readonly TimeSpan LongestWait = TimeSpan.FromSeconds(60);

    private readonly PipeWriter _output = connection.Transport.Output;

    public PipeReader Input { get; } = connection.Transport.Input;

    public PipeWriter Output => this;

    public override bool CanGetUnflushedBytes => _output.CanGetUnflushedBytes;

    public override long UnflushedBytes => _output.UnflushedBytes;

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        ValueTask<FlushResult> flush = _output.FlushAsync(cancellationToken);
        return flush.IsCompleted ? flush : WaitAsync(flush);
    }

    /// <summary>Sends what is left, and closes the connection.</summary>
    public async Task CloseAsync()
    {
        using ITimer limit = BeginWait();
        await connection.DisposeAsync();
    }

    public override Memory<byte> GetMemory(int sizeHint = 0) => _output.GetMemory(sizeHint);

    public override Span<byte> GetSpan(int sizeHint = 0) => _output.GetSpan(sizeHint);

    public override void Advance(int bytes) => _output.Advance(bytes);

    public override void CancelPendingFlush() => _output.CancelPendingFlush();

    public override void Complete(Exception? exception = null) => _output.Complete(exception);

    private async ValueTask<FlushResult> WaitAsync(ValueTask<FlushResult> flush)
    {
        using ITimer limit = BeginWait();
        return await flush;
    }

    private ITimer BeginWait()
    {
        ticket?.Serve();   // so that a client that goes on reading stays at the end of the line
        ticket?.Wait();
        return time.CreateTimer(_ => connection.Abort(), state: null, LongestWait, Timeout.InfiniteTimeSpan);
    }
}
