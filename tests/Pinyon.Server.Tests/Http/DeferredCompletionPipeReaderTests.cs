using System.IO.Pipelines;
using System.Text;
using Pinyon.Server.Http;

namespace Pinyon.Server.Tests.Http;

public sealed class DeferredCompletionPipeReaderTests
{
    private readonly Pipe _pipe = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task End_of_stream_is_reported_only_after_the_last_bytes_are_examined(bool isAwaited)
    {
        var reader = new DeferredCompletionPipeReader(_pipe.Reader);
        ValueTask<ReadResult> early = isAwaited ? reader.ReadAsync(Cancellation) : default;
        await _pipe.Writer.WriteAsync("headbody"u8.ToArray(), Cancellation);
        await _pipe.Writer.CompleteAsync();

        ReadResult head = isAwaited ? await early : await reader.ReadAsync(Cancellation);
        (TextOf(head), head.IsCompleted).ShouldBe(("headbody", false));
        reader.AdvanceTo(head.Buffer.GetPosition(4));

        reader.TryRead(out ReadResult body).ShouldBeTrue();
        (TextOf(body), body.IsCompleted).ShouldBe(("body", false));
        reader.AdvanceTo(body.Buffer.GetPosition(1), body.Buffer.End);

        ReadResult rest = await reader.ReadAsync(Cancellation);
        (TextOf(rest), rest.IsCompleted).ShouldBe(("ody", true));
        reader.AdvanceTo(rest.Buffer.End);
        (await reader.ReadAsync(Cancellation)).IsCompleted.ShouldBeTrue();
    }

    [Fact]
    public async Task New_bytes_after_examined_bytes_are_returned_before_end_of_stream()
    {
        var reader = new DeferredCompletionPipeReader(_pipe.Reader);
        await _pipe.Writer.WriteAsync("ab"u8.ToArray(), Cancellation);
        ReadResult first = await reader.ReadAsync(Cancellation);
        reader.AdvanceTo(first.Buffer.Start, first.Buffer.End);
        await _pipe.Writer.WriteAsync("c"u8.ToArray(), Cancellation);
        await _pipe.Writer.CompleteAsync();

        ReadResult second = await reader.ReadAsync(Cancellation);

        (TextOf(second), second.IsCompleted).ShouldBe(("abc", false));
    }

    private static string TextOf(ReadResult result) => Encoding.ASCII.GetString(result.Buffer);
}
