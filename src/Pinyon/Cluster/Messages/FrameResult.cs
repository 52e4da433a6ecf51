using System.Buffers;
using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Text;
using Pinyon.Values;

namespace Pinyon.Messages;

/// <summary>The little-endian fields of one <see cref="PeerResult"/> in the reply to a shared frame.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 1)]
internal struct FrameResult
{
    public const int Size = 27;

    /// <summary>The length of an ETag version after the content type: a zero byte, and the version.</summary>
    private const int ETagLength = 1 + sizeof(ulong);

    public ulong Version;
    public long TimeToLive;
    public uint Flags;

    /// <summary>The length of the value, of a procedure's result, or of its error message in UTF-8.</summary>
    public int ValueLength;

    /// <summary>The length of the content type and of the ETag version that may follow it.</summary>
    public byte ContentTypeLength;

    /// <summary>The status, which is <see cref="PeerStatus.NotSent"/> if the item gets another reply.</summary>
    public PeerStatus Status;

    public bool IsNotLoaded;

    public readonly int Length => ValueLength + ContentTypeLength;

    /// <summary>Splits a reply into its results and their bytes, or returns false if the reply is malformed.</summary>
    public static bool TrySplit(
        ReadOnlySpan<byte> reply, int count, out ReadOnlySpan<FrameResult> results, out ReadOnlySpan<byte> bytes)
    {
        int start = Math.Min(count * Size, reply.Length);
        results = MemoryMarshal.Cast<byte, FrameResult>(reply[..start]);
        bytes = reply[start..];
        long length = 0;
        foreach (ref readonly FrameResult result in results)
        {
            if (result is not { ValueLength: >= 0, TimeToLive: >= 0, Status: < (PeerStatus)64 }) return false;
            length += (long)result.ValueLength + result.ContentTypeLength;
        }

        return results.Length == count && length == bytes.Length;
    }

    /// <summary>Appends an entry's content type and <see cref="PeerResult.ETagVersion"/> to its value.</summary>
    public void WriteMetadata(string? contentType, ulong eTagVersion, IBufferWriter<byte> bytes)
    {
        ContentTypeLength = (byte)Encoding.ASCII.GetBytes(contentType.AsSpan(), bytes);

        // Without the ETag version, the entry's own version is its ETag, which costs a client one download.
        if (eTagVersion == 0 || ContentTypeLength > byte.MaxValue - ETagLength) return;

        Span<byte> eTag = bytes.GetSpan(ETagLength);
        eTag[0] = 0;
        BinaryPrimitives.WriteUInt64LittleEndian(eTag[1..], eTagVersion);
        bytes.Advance(ETagLength);
        ContentTypeLength += ETagLength;
    }

    /// <summary>Returns the result whose value starts at <paramref name="start"/> in an array.</summary>
    public readonly PeerResult ToResult(byte[] bytes, int start)
    {
        ReadOnlySpan<byte> metadata = bytes.AsSpan(start + ValueLength, ContentTypeLength);
        bool hasETag = metadata.Length >= ETagLength && metadata[^ETagLength] == 0;
        ReadOnlySpan<byte> typeBytes = hasETag ? metadata[..^ETagLength] : metadata;
        string? type = typeBytes.IsEmpty ? null : Encoding.ASCII.GetString(typeBytes);
        bool hasFailed = Status is PeerStatus.ProcedureFailed;
        return new PeerResult(Status, new ReadOnlyMemory<byte>(bytes, start, ValueLength), Flags, Version, TimeToLive)
        {
            ContentType = type is not null && ContentTypes.IsValid(type) ? type : null,
            ETagVersion = hasETag ? BinaryPrimitives.ReadUInt64LittleEndian(metadata[^sizeof(ulong)..]) : 0,
            IsNotLoaded = IsNotLoaded,
            Detail = hasFailed ? new PeerError(Encoding.UTF8.GetString(bytes, start, ValueLength)) : null,
        };
    }
}
