using System.Text;
using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Tests.Codec;

public sealed class RespWriterTests
{
    [Theory]
    [InlineData(2, "*4 *1 *1 $-1 *-1 $2 é $3 -42 -ERR a_b ")]
    [InlineData(3, "%2 ~1 >1 _ _ =6 txt:é $3 -42 -ERR a_b ")]
    public void Each_reply_type_uses_the_encoding_of_the_protocol_version(int version, string expected)
    {
        using var writer = new RespWriter((RespProtocol)version);

        writer.WriteMapHeader(2);
        writer.WriteSetHeader(1);
        writer.WritePushHeader(1);
        writer.WriteNull();
        writer.WriteNullArray();
        writer.WriteVerbatimString("é");
        writer.WriteBulkString(-42);
        writer.WriteError("ERR a\nb");

        Encoding.UTF8.GetString(writer.WrittenSpan).Replace("a b", "a_b").Replace("\r\n", " ").ShouldBe(expected);
    }

    [Fact]
    public void The_pool_retains_only_a_few_buffers_after_a_burst()
    {
        UseBuffers().Intersect(UseBuffers()).Count().ShouldBeLessThan(50);

        static Memory<byte>[] UseBuffers()
        {
            ByteBuffer[] buffers = [.. Enumerable.Range(0, 200).Select(_ => new ByteBuffer(budget: null))];
            foreach (ByteBuffer buffer in buffers) buffer.TryEnsureFree(ByteBuffer.MaxMediumBytes);
            Memory<byte>[] arrays = [.. buffers.Select(buffer => buffer.FreeMemory)];
            foreach (ByteBuffer buffer in buffers) buffer.Clear();
            return arrays;
        }
    }

    [Theory]
    [InlineData(100 << 10, true)]
    [InlineData(3 << 20, true)]
    [InlineData(3 << 20, false)]
    public void Lent_or_shared_bytes_stay_unchanged_when_their_buffer_is_reused(int length, bool isLent)
    {
        var buffer = new ByteBuffer(budget: null);
        Fill(1);
        ReadOnlyMemory<byte> bytes = isLent ? buffer.Lend(buffer.Span) : buffer.Share(buffer.Span);

        buffer.Consume(length);
        Fill(2);
        buffer.Clear();
        Fill(3);

        bytes.Span.ContainsAnyExcept((byte)1).ShouldBeFalse();

        void Fill(byte value)
        {
            buffer.TryEnsureFree(length, maxUsefulCapacity: length);
            buffer.FreeSpan[..length].Fill(value);
            buffer.Advance(length);
        }
    }

    [Fact]
    public void WeakArrayPool_rents_a_returned_array_once_for_a_similar_length()
    {
        var pool = new WeakArrayPool();
        byte[] array = pool.Rent(1_000);
        pool.Return(array);

        pool.Rent(1_001).ShouldNotBeSameAs(array);
        pool.Rent(500).ShouldNotBeSameAs(array);
        pool.Rent(950).ShouldBeSameAs(array);
        pool.Rent(950).ShouldNotBeSameAs(array);
    }

    [Fact]
    public void Only_one_writer_at_a_time_may_exceed_the_memory_budget()
    {
        var budget = new MemoryBudget(256 << 10) { Spare = new MemoryBudget(1 << 20) };
        using var first = new RespWriter(budget: budget);
        using var second = new RespWriter(budget: budget);
        byte[] value = new byte[600 << 10];

        first.WriteRaw(value);

        Should.Throw<BufferLimitException>(() => second.WriteRaw(value));
        Should.Throw<BufferLimitException>(() => first.WriteRaw(value));
        first.Clear();
        second.WriteRaw(value);
        second.Clear();
        budget.UsedBytes.ShouldBe(0);
    }
}
