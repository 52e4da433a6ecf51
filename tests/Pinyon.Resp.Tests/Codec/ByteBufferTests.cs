using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Tests.Codec;

public sealed class ByteBufferTests
{
    // A script stores each command, such as a deferred PUBLISH, and then writes the next one into the same buffer.
    [Theory]
    [InlineData(100)]
    [InlineData(2_000_000)]
    public void Shared_bytes_survive_the_reuse_of_a_truncated_buffer(int length)
    {
        var buffer = new ByteBuffer(budget: null);
        byte[] first = [.. Enumerable.Repeat((byte)1, length)];
        buffer.TryAppend(first);
        ReadOnlyMemory<byte> shared = buffer.Share(buffer.Span);

        buffer.Truncate(0);
        buffer.TryAppend(new byte[length]);

        shared.Span.SequenceEqual(first).ShouldBeTrue();
    }
}
