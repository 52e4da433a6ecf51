using System.Buffers;

namespace Pinyon.Store.Tests;

public sealed class ByteWriterTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(100_000)]
    public void Written_bytes_survive_every_growth(int capacity)
    {
        byte[] bytes = new byte[300_000];
        new Random(1).NextBytes(bytes);
        var writer = new ByteWriter(capacity);

        foreach (byte[] part in bytes.Chunk(777)) writer.Write(part);

        writer.WrittenSpan.SequenceEqual(bytes).ShouldBeTrue();
    }

    [Fact]
    public void One_large_write_allocates_no_more_than_it_needs()
    {
        var writer = new ByteWriter();
        writer.Write("abc"u8);

        writer.GetMemory(1 << 20).Length.ShouldBe(1 << 20);
    }

    [Fact]
    public void Writing_continues_where_the_bytes_were_truncated()
    {
        var writer = new ByteWriter();
        writer.Write("abc"u8);

        writer.Truncate(1);
        writer.Write("d"u8);

        writer.WrittenMemory.ToArray().ShouldBe("ad"u8.ToArray());
    }

    [Fact]
    public void Bytes_that_were_never_written_cannot_be_exposed()
    {
        var writer = new ByteWriter(capacity: 8);

        Should.Throw<ArgumentOutOfRangeException>(() => writer.Truncate(1));
        Should.Throw<ArgumentOutOfRangeException>(() => writer.Advance(9));
        Should.Throw<ArgumentOutOfRangeException>(() => writer.Advance(-1));
    }
}
