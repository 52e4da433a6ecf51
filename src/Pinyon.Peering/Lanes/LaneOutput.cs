using System.Buffers;
using Pinyon.Peering.Frames;
using Pinyon.Peers.Details;

namespace Pinyon.Peering.Lanes;

/// <summary>
/// Writes frames from many threads to one peer connection, batching them into few socket writes without ever waiting
/// for a batch to fill.
/// </summary>
/// <remarks>
/// A thread that finds the writer idle sends its frame immediately. Frames that are added during a write are sent
/// together in the next write. A thread that is about to add several frames can batch them with a
/// <see cref="LaneCork"/>.
/// </remarks>
/// <param name="onFault">
/// Called once if a write fails. The exception is a <see cref="TimeoutException"/> if the other side has stopped
/// reading.
/// </param>
/// <param name="time">The clock for the write timeout.</param>
internal sealed class LaneOutput(Action<Exception> onFault, TimeProvider time)
{
    /// <summary>
    /// The timeout for one socket write of up to <see cref="Piece"/> bytes. It expires when the other side stops
    /// reading.
    /// </summary>
    public static readonly TimeSpan PieceTime = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The maximum number of bytes in one socket write, so that the write timeout measures progress rather than total
    /// size.
    /// </summary>
    private const int Piece = 64 << 10;

    /// <summary>
    /// The number of coalesced frames at which the writer sends without waiting for a flush. One socket write costs
    /// about as much as processing ten frames.
    /// </summary>
    private const int CorkedFrames = 12;

    private readonly Lock _lock = new();
    private LaneBuffer _waiting = new();
    private LaneBuffer _leaving = new();
    private Stream? _stream;
    private int _gatheredBy;
    private int _corked;

    // Starts as true, so that frames are only queued until the connection is opened.
    private bool _isSending = true;

    /// <summary>The number of bytes that are queued behind the write in progress.</summary>
    public int Backlog => Volatile.Read(ref _waiting).Length;

    /// <summary>The total size in bytes of the buffered frames, including the write in progress.</summary>
    public long Size => (long)Backlog + Volatile.Read(ref _leaving).Length;

    /// <summary>
    /// Starts sending on <paramref name="stream"/>: first the hello and the watermarks, then the frames that are
    /// already queued.
    /// </summary>
    /// <param name="stream">The connection.</param>
    /// <param name="hello">This side's encoded hello message, or empty if it has already been sent.</param>
    /// <param name="floors">This node's invalidation watermarks.</param>
    public void Open(Stream stream, ReadOnlySpan<byte> hello, IEnumerable<PeerFloors> floors)
    {
        _stream = stream;
        var first = new LaneBuffer();
        first.Write(hello);
        foreach (PeerFloors group in floors)
        {
            first.TryAdd(0, LaneKind.Floors, group, FloorsCodec.Write, LaneFrame.MaxLength);
        }

        _ = SendAsync(first);
    }

    /// <summary>
    /// Queues one frame for each group's invalidation watermarks, so that the other side receives them before any later
    /// frame.
    /// </summary>
    public void Add(IEnumerable<PeerFloors> floors)
    {
        foreach (PeerFloors group in floors) TryAdd(0, LaneKind.Floors, group, FloorsCodec.Write);
    }

    /// <summary>Queues a frame that has only a header, such as a ping.</summary>
    public void Add(uint call, LaneKind kind) => TryAdd(call, kind, 0, static (_, _) => { });

    /// <inheritdoc cref="LaneBuffer.TryAdd"/>
    public bool TryAdd<T>(
        uint call,
        LaneKind kind,
        T message,
        Action<T, IBufferWriter<byte>> encode,
        int most = LaneFrame.MaxLength)
    {
        lock (_lock)
        {
            if (!_waiting.TryAdd(call, kind, message, encode, most))
            {
                return false;
            }

            if (_isSending || IsCorkedLocked())
            {
                return true;
            }

            _isSending = true;
        }

        _ = SendAsync(Next());
        return true;
    }

    /// <summary>
    /// Starts sending the frames that write coalescing has delayed, unless a write is already in progress.
    /// </summary>
    public void Flush()
    {
        lock (_lock)
        {
            _gatheredBy = 0;
            if (_isSending || _waiting.Length == 0)
            {
                return;
            }

            _isSending = true;
        }

        _ = SendAsync(Next());
    }

    /// <summary>
    /// Coalesces the frames that the current thread adds into one socket write, by queuing the flush on
    /// <paramref name="threads"/>.
    /// </summary>
    /// <param name="threads">
    /// The current thread's scheduler. If this thread blocks, another of the scheduler's threads flushes.
    /// </param>
    public void CorkUntilNext(TaskScheduler threads)
    {
        lock (_lock)
        {
            if (_isSending || _gatheredBy != 0) return;
            _gatheredBy = Environment.CurrentManagedThreadId;
        }

        // HideScheduler prevents the continuations of the socket write from being queued on that scheduler too.
        new Task(static output => ((LaneOutput)output!).Flush(), this, TaskCreationOptions.HideScheduler)
            .Start(threads);
    }

    // Returns whether the frame that was just added should be delayed for write coalescing. The number of delayed
    // frames is limited, so that the other side can start processing while this thread adds more.
    private bool IsCorkedLocked() =>
        ++_corked < CorkedFrames && (LaneCork.TryHold(this) || Environment.CurrentManagedThreadId == _gatheredBy);

    private async Task SendAsync(LaneBuffer? leaving)
    {
        try
        {
            for (; leaving is not null; leaving = Next())
            {
                for (int i = 0; i < leaving.Blocks; i++)
                {
                    ReadOnlyMemory<byte> block = leaving[i];
                    for (int at = 0; at < block.Length; at += Piece) await WritePieceAsync(block[at..]);
                }

                leaving.Clear();
            }
        }
        catch (Exception fault)
        {
            // The writer stays in the sending state, so later frames are never sent. Their requests fail when the
            // connection closes.
            onFault(fault);
        }
    }

    /// <summary>
    /// Writes up to <see cref="Piece"/> bytes from the start of <paramref name="bytes"/>. Starts a timeout only if the
    /// write does not complete synchronously.
    /// </summary>
    private ValueTask WritePieceAsync(ReadOnlyMemory<byte> bytes)
    {
        ValueTask write = _stream!.WriteAsync(bytes[..Math.Min(bytes.Length, Piece)]);
        return write.IsCompleted ? write : new ValueTask(write.AsTask().WaitAsync(PieceTime, time));
    }

    private LaneBuffer? Next()
    {
        lock (_lock)
        {
            _corked = 0;
            _isSending = _waiting.Length > 0;
            if (!_isSending)
            {
                return null;
            }

            (_waiting, _leaving) = (_leaving, _waiting);
            return _leaving;
        }
    }
}
