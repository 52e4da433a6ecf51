using System.IO.Pipelines;
using Pinyon.Server.Loaders;

namespace Pinyon.Server.Tests.Loaders;

public sealed class BodyReaderTests
{
    [Theory]
    [InlineData(16_383, 0)]
    [InlineData(16_384, 1)]
    [InlineData(100_000, 6)]
    public async Task Each_16_KB_of_a_body_restart_the_load_timeout(int length, int expected)
    {
        int reports = 0;
        var context = new LoadContext("g", isRefresh: false) { ReportProgress = () => reports++ };
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 1, resumeWriterThreshold: 1));
        CancellationToken cancellation = TestContext.Current.CancellationToken;

        Task<LoadResult?> reading = BodyReader.ReadAsync(pipe.Reader.AsStream(), null, length, context, cancellation);
        foreach (byte[] chunk in new byte[length].Chunk(1_000)) await pipe.Writer.WriteAsync(chunk, cancellation);
        await pipe.Writer.CompleteAsync();

        ((await reading)!.Bytes.Length, reports).ShouldBe((length, expected));
    }
}
