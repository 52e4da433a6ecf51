using System.Buffers;

namespace Pinyon.TestKit;

/// <summary>Creates test values with one or two segments.</summary>
internal sealed class Segments : ReadOnlySequenceSegment<byte>
{
    public static byte[] Bytes(int length)
    {
        byte[] bytes = new byte[length];
        new Random(length).NextBytes(bytes);
        return bytes;
    }

    public static ReadOnlySequence<byte> InTwo(ReadOnlyMemory<byte> bytes)
    {
        int half = bytes.Length / 2;
        var last = new Segments { Memory = bytes[half..], RunningIndex = half };
        return new(new Segments { Memory = bytes[..half], Next = last }, 0, last, last.Memory.Length);
    }
}
