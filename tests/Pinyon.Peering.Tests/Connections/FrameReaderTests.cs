using System.Buffers;
using Pinyon.Messages;
using Pinyon.Peering.Connections;

namespace Pinyon.Peering.Tests.Connections;

public sealed class FrameReaderTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    public void Frames_that_arrive_in_random_chunks_are_reassembled_intact(int seed)
    {
        var random = new Random(seed);
        (uint Call, byte Kind, byte[] Message)[] sent = [.. Enumerable.Range(0, 200).Select(i =>
            ((uint)random.Next(), (byte)random.Next(256), Bytes(random, random.Next(i % 50 == 49 ? 200_000 : 60))))];
        byte[] wire = [.. new HelloMessage(PeerHello.Unknown).ToBytes(), .. Written(sent)];

        var input = new FrameReader();
        bool isOpen = false;
        List<(uint, byte, byte[])> read = [];
        for (int at = 0; at < wire.Length;)
        {
            Span<byte> free = input.ReceiveBuffer.Span;
            int count = Math.Min(random.Next(1, seed == 1 ? 2 : 5000), Math.Min(free.Length, wire.Length - at));
            wire.AsSpan(at, count).CopyTo(free);
            at += count;
            input.Advance(count);
            isOpen = isOpen || input.ReadHello(out _) is FrameReadStatus.Complete;
            while (isOpen
                && input.Read(out FrameHeader frame, out ReadOnlyMemory<byte> message) is FrameReadStatus.Complete)
            {
                read.Add((frame.RequestId, (byte)frame.Type, message.ToArray()));
            }
        }

        read.Count.ShouldBe(sent.Length, $"seed {seed}");
        foreach (((uint Call, byte Kind, byte[] Message) was, (uint, byte, byte[]) now) in sent.Zip(read))
        {
            now.Item1.ShouldBe(was.Call);
            now.Item2.ShouldBe(was.Kind);
            now.Item3.SequenceEqual(was.Message).ShouldBeTrue();
        }
    }

    [Fact]
    public void An_oversized_frame_is_rejected_from_its_header_alone()
    {
        byte[] header = new byte[FrameHeader.HeaderLength];
        new FrameHeader(FrameHeader.MaxMessageLength + 1, 1, FrameType.Ping).Write(header);
        FrameReader input = Holding(header);

        input.Read(out _, out _).ShouldBe(FrameReadStatus.Invalid);
    }

    [Fact]
    public void A_message_that_cannot_be_encoded_leaves_the_buffer_unchanged()
    {
        var buffer = new FrameBuffer();
        buffer.TryAdd(1, FrameType.Reply, "a"u8.ToArray(), Write, 1).ShouldBeTrue();
        byte[] before = RawPeerConnection.ToBytes(buffer);

        Should.Throw<InvalidOperationException>(() => buffer.TryAdd(2, FrameType.Reply, 0, static (_, writer) =>
        {
            writer.GetSpan(100);
            writer.Advance(100);
            throw new InvalidOperationException();
        }, int.MaxValue));
        buffer.TryAdd(3, FrameType.Reply, new byte[1001], Write, 1000).ShouldBeFalse();

        RawPeerConnection.ToBytes(buffer).ShouldBe(before);
    }

    [Fact]
    public void Frames_that_exceed_one_buffer_block_stay_whole_and_in_order()
    {
        var buffer = new FrameBuffer();
        byte[][] messages = [.. new[] { 10_000, 10_000, 60_000, 0, 70_000, 300_000, 1 }.Select(
            length => Bytes(new Random(length), length))];
        for (int round = 0; round < 2; round++)
        {
            foreach (byte[] message in messages)
            {
                buffer.TryAdd(1, FrameType.Reply, message, Write, int.MaxValue).ShouldBeTrue();
                buffer.TryAdd(2, FrameType.Reply, new byte[90_000], Write, 1).ShouldBeFalse();
            }

            byte[] expected = [.. messages.SelectMany(message => RawPeerConnection.Frame(1, FrameType.Reply, message))];
            buffer.Length.ShouldBe(expected.Length);
            RawPeerConnection.ToBytes(buffer).ShouldBe(expected);
            buffer.Clear();
            buffer.Length.ShouldBe(0);
        }
    }

    private static FrameReader Holding(byte[] bytes)
    {
        var input = new FrameReader();
        bytes.CopyTo(input.ReceiveBuffer);
        input.Advance(bytes.Length);
        return input;
    }

    private static byte[] Bytes(Random random, int length)
    {
        byte[] bytes = new byte[length];
        random.NextBytes(bytes);
        return bytes;
    }

    private static byte[] Written(IEnumerable<(uint Call, byte Kind, byte[] Message)> frames)
    {
        var buffer = new FrameBuffer();
        foreach ((uint call, byte kind, byte[] message) in frames)
        {
            buffer.TryAdd(call, (FrameType)kind, message, Write, int.MaxValue).ShouldBeTrue();
        }

        return RawPeerConnection.ToBytes(buffer);
    }

    private static void Write(byte[] bytes, IBufferWriter<byte> writer) => writer.Write(bytes);
}
