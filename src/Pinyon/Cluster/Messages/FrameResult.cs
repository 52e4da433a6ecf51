using System.Runtime.InteropServices;
using System.Text;
using Pinyon.Values;

namespace Pinyon.Messages;

/// <summary>The little-endian fields of one <see cref="PeerResult"/> in the reply to a shared frame.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 1)]
internal struct FrameResult
{
    public const int Size = 27;

    public ulong Version;
    public long TimeToLive;
    public uint Flags;

    /// <summary>The length of the value, of a procedure's result, or of its error message in UTF-8.</summary>
    public int ValueLength;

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

    /// <summary>Returns the result whose value starts at <paramref name="start"/> in an array.</summary>
    public readonly PeerResult ToResult(byte[] bytes, int start)
    {
        string? type =
            ContentTypeLength == 0 ? null : Encoding.ASCII.GetString(bytes, start + ValueLength, ContentTypeLength);
        bool hasFailed = Status is PeerStatus.ProcedureFailed;
        return new PeerResult(Status, new ReadOnlyMemory<byte>(bytes, start, ValueLength), Flags, Version, TimeToLive)
        {
            ContentType = type is not null && ContentTypes.IsValid(type) ? type : null,
            IsNotLoaded = IsNotLoaded,
            Detail = hasFailed ? new PeerError(Encoding.UTF8.GetString(bytes, start, ValueLength)) : null,
        };
    }
}
