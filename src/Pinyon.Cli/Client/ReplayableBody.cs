using Microsoft.Win32.SafeHandles;

namespace Pinyon.Cli.Client;

/// <summary>The body of a request, in memory or in a part of a file. It can be read again for a retry.</summary>
internal sealed class ReplayableBody
{
    private readonly ReadOnlyMemory<byte> _bytes;
    private readonly SafeFileHandle? _file;
    private readonly long _fileOffset;

    public ReplayableBody(ReadOnlyMemory<byte> bytes)
    {
        _bytes = bytes;
        Length = bytes.Length;
    }

    public ReplayableBody(SafeFileHandle file, long offset, int length)
    {
        _file = file;
        _fileOffset = offset;
        Length = length;
    }

    public int Length { get; }

    /// <summary>Returns up to <paramref name="count"/> bytes, beginning at <paramref name="start"/>.</summary>
    /// <param name="start">The offset in the body.</param>
    /// <param name="count">The maximum number of bytes.</param>
    /// <param name="buffer">Memory for bytes that are read from the file. It is allocated if it is null.</param>
    public ReadOnlyMemory<byte> Read(int start, int count, ref byte[]? buffer)
    {
        count = Math.Min(count, Length - start);
        if (_file is null) return _bytes.Slice(start, count);

        buffer ??= new byte[count];
        int read = RandomAccess.Read(_file, buffer.AsSpan(0, count), _fileOffset + start);
        return read > 0 ? buffer.AsMemory(0, read) : throw new EndOfStreamException("The file has become shorter.");
    }
}
