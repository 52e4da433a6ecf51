using Pinyon.Cli.Client;
using Pinyon.Cli.Dumps;

namespace Pinyon.Cli.Tests.Dumps;

[Collection(typeof(RunsAlone))]
public sealed class DumpReaderTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(100_000)]
    public void A_damaged_value_length_in_a_pipe_allocates_only_for_the_bytes_that_arrive(int receivedLength)
    {
        var pipe = new MemoryStream();
        using var writer = new DumpWriter(pipe, new DumpHeader(CreatedAt: 1, ["default"]));
        pipe.Write([DumpFormat.EntryKind, 0, 0, 0, 0, .. BitConverter.GetBytes(DumpFormat.MaxValueBytes)]);
        pipe.Write(new byte[receivedLength]);
        pipe.Position = 0;
        var reader = new DumpReader("The input", pipe, file: null);
        reader.ReadHeader();
        long before = Allocations.OnThisThread();

        Should.Throw<CommandException>(reader.ReadEntry).Message.ShouldContain("truncated");

        (Allocations.OnThisThread() - before).ShouldBeLessThan(2 << 20);
    }

    [Fact]
    public void Large_values_of_different_lengths_are_read_intact_from_a_pipe()
    {
        byte[][] values = [new byte[5_000_000], new byte[70_000], new byte[9_000_000]];
        Array.ForEach(values, new Random(1).NextBytes);
        var pipe = new MemoryStream();
        using var writer = new DumpWriter(pipe, new DumpHeader(CreatedAt: 1, ["default"]));
        foreach (byte[] value in values) writer.WriteEntry(new DumpEntry { GroupIndex = 0, Key = [1], Value = value });
        pipe.Position = 0;
        var reader = new DumpReader("The input", pipe, file: null);
        reader.ReadHeader();

        foreach (byte[] value in values)
        {
            byte[]? buffer = null;
            ReplayableBody body = reader.ReadEntry()!.LargeValue!;
            body.Read(0, body.Length, ref buffer).Span.SequenceEqual(value).ShouldBeTrue();
        }
    }
}
