using System.Runtime.InteropServices;

namespace Pinyon.TestKit.Processes;

/// <summary>A generated file in which every eight bytes contain their position and the file's version.</summary>
internal sealed record VerifiedFile(long Length, ushort Version = 1)
{
    public byte[] Read(long start, int count)
    {
        var words = new ulong[(count / 8) + 2];
        for (int i = 0; i < words.Length; i++) words[i] = ((ulong)((start / 8) + i) << 16) | Version;
        return MemoryMarshal.AsBytes(words.AsSpan()).Slice((int)(start % 8), count).ToArray();
    }

    public byte[] ReadAll() => Read(start: 0, (int)Length);

    /// <summary>Reads from a stream, and fails at the first byte that is not this file's.</summary>
    /// <returns>The position after the last byte, which is early if the stream has ended or broken off.</returns>
    public async Task<long> VerifyAsync(Stream body, long start = 0, long maxBytes = long.MaxValue)
    {
        var buffer = new byte[64 << 10];
        long position = start;
        try
        {
            while (position - start < maxBytes)
            {
                Memory<byte> free = buffer.AsMemory(0, (int)Math.Min(buffer.Length, maxBytes - (position - start)));
                int count = await body.ReadAsync(free, TestContext.Current.CancellationToken);
                if (count == 0) break;
                if (!buffer.AsSpan(0, count).SequenceEqual(Read(position, count)))
                {
                    Assert.Fail($"The {count} bytes from {position} are not those of {this}.");
                }

                position += count;
            }
        }
        catch (IOException)
        {
            // The caller compares the position.
        }

        return position;
    }
}
