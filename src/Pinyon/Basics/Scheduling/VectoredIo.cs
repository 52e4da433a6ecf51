using System.Buffers;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Pinyon.Scheduling;

/// <summary>
/// Sends from and receives into several ranges of memory with one system call on a non-blocking Linux socket.
/// <see cref="System.Net.Sockets.Socket"/> can do that only with arrays, and not with the store's native memory.
/// </summary>
/// <remarks>
/// The kernel copies the bytes during the call. With <c>splice</c> or <c>sendfile</c>, it would go on using the pages,
/// and a slow client could receive the value that has replaced its own.
/// </remarks>
internal static unsafe partial class VectoredIo
{
    /// <summary>The result when the connection has ended in that direction.</summary>
    public const int Ended = -1;

    private const int MaxVectors = 32;
    private const int WouldBlock = 11; // EAGAIN
    private const int NoSignal = 0x4000; // MSG_NOSIGNAL

    /// <summary>Sends the first bytes of a head and a body. Returns their number, 0, or <see cref="Ended"/>.</summary>
    public static int Send(SafeHandle socket, ReadOnlySpan<byte> head, in ReadOnlySequence<byte> body) =>
        Transfer(socket, head, body, isSend: true);

    /// <summary>Fills the start of writable memory. Returns the number of bytes, 0, or <see cref="Ended"/>.</summary>
    public static int Receive(SafeHandle socket, in ReadOnlySequence<byte> destination) =>
        Transfer(socket, head: default, destination, isSend: false);

    /// <summary>Returns 0 if the last system call would have blocked, and otherwise <see cref="Ended"/>.</summary>
    /// <remarks>A call on a non-blocking socket never sleeps, so it is never interrupted.</remarks>
    public static int GetFailureResult() => Marshal.GetLastPInvokeError() == WouldBlock ? 0 : Ended;

    private static int Transfer(SafeHandle socket, ReadOnlySpan<byte> head, in ReadOnlySequence<byte> body, bool isSend)
    {
        Vector* vectors = stackalloc Vector[1 + MaxVectors];
        var pins = default(MemoryHandles);
        int count = 0;
        try
        {
            foreach (ReadOnlyMemory<byte> part in body)
            {
                pins[count] = part.Pin();
                vectors[1 + count] = new Vector((nint)pins[count].Pointer, part.Length);
                if (++count == MaxVectors) break;
            }

            fixed (byte* start = head)
            {
                vectors[0] = new Vector((nint)start, head.Length);
                var message = new MessageHeader { Vectors = vectors, VectorCount = 1 + count };
                nint result = isSend ? SendMessage(socket, &message, NoSignal) : ReceiveMessage(socket, &message, 0);
                if (result == 0 && !isSend) return Ended;
                return result < 0 ? GetFailureResult() : (int)result;
            }
        }
        catch (ObjectDisposedException) when (socket.IsClosed)
        {
            return Ended;
        }
        finally
        {
            for (int i = 0; i < count; i++) pins[i].Dispose();
        }
    }

    [LibraryImport("libc", EntryPoint = "sendmsg", SetLastError = true)]
    private static partial nint SendMessage(SafeHandle socket, MessageHeader* message, int flags);

    [LibraryImport("libc", EntryPoint = "recvmsg", SetLastError = true)]
    private static partial nint ReceiveMessage(SafeHandle socket, MessageHeader* message, int flags);

    /// <summary>The C type <c>struct iovec</c>.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct Vector(nint Start, nint Length);

    /// <summary>The C type <c>struct msghdr</c>.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct MessageHeader
    {
        public nint Name;
        public int NameLength;
        public Vector* Vectors;
        public nint VectorCount;
        public nint Control;
        public nint ControlLength;
        public int Flags;
    }

    [InlineArray(MaxVectors)]
    private struct MemoryHandles
    {
        private MemoryHandle _first;
    }
}
