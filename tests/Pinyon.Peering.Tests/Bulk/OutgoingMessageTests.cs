using Grpc.Core;
using Pinyon.Peering.Bulk;
using Pinyon.Testing.InProcess;

namespace Pinyon.Peering.Tests.Bulk;

public sealed class OutgoingMessageTests
{
    [Fact]
    public void Send_ToACallerThatHasLeft_EndsLongBeforeTheEndOfTheValue()
    {
        const int Length = 8 << 20;
        var time = new ManualTimeProvider();
        var value = new MemoryValueStream(new byte[Length]);
        using var message = new OutgoingMessage(2 * Length);
        message.GetSpan(1)[0] = 1;
        message.Advance(1);

        VirtualTimeContext.Run(time, TimeSpan.FromSeconds(1), async () =>
        {
            using var caller = new CancellationTokenSource();
            using var limits = new BulkCallTimeouts(time, TimeSpan.FromMinutes(1), caller.Token);
            SynchronizationContext.Current!.Post(_ => caller.Cancel(), null);   // as soon as the thread is free

            Task sending = message.SendAsync(new DiscardingWriter(), value, limits);
            while (!sending.IsCompleted) await Task.Yield();
            sending.IsCanceled.ShouldBeTrue();
        });

        value.Position.ShouldBeLessThan(Length / 8);
    }

    /// <summary>Discards every write immediately, as Kestrel does for a cancelled call.</summary>
    private sealed class DiscardingWriter : IAsyncStreamWriter<Chunk>
    {
        public WriteOptions? WriteOptions { get; set; }

        public Task WriteAsync(Chunk message) => Task.CompletedTask;

        public Task WriteAsync(Chunk message, CancellationToken cancellationToken) =>
            cancellationToken.IsCancellationRequested ? Task.FromCanceled(cancellationToken) : Task.CompletedTask;
    }
}
