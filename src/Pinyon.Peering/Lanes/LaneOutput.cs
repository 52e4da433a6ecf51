using System.Buffers;
using Pinyon.Peering.Frames;
using Pinyon.Peers.Details;

namespace Pinyon.Peering.Lanes;

/// <summary>Sends the frames of many threads in few writes, without delaying any frame to fill a batch.</summary>
/// <remarks>
/// A thread that finds the output idle sends its frame at once; frames that arrive during a write leave with the next
/// one. A thread that is about to add several frames uses a <see cref="LaneCork"/>.
/// </remarks>
/// <param name="onFault">
/// Called once, when sending has failed; with a <see cref="TimeoutException"/> if the other side does not read.
/// </param>
/// <param name="time">The clock for that.</param>
internal sealed class LaneOutput(Action<Exception> onFault, TimeProvider time)
{
    /// <summary>How long the other side may take to read <see cref="Piece"/>.</summary>
    public static readonly TimeSpan PieceTime = TimeSpan.FromSeconds(5);

    /// <summary>What is written at once at most, so that progress shows.</summary>
    private const int Piece = 64 << 10;

    /// <summary>A corked thread sends after this many frames; one write costs as much as ten frames.</summary>
    private const int CorkedFrames = 12;

    private readonly Lock _lock = new();
    private LaneBuffer _waiting = new();
    private LaneBuffer _leaving = new();
    private Stream? _stream;
    private int _gatheredBy;
    private int _corked;

    // Until Open it counts as sending, so that frames queue up.
    private bool _isSending = true;

    /// <summary>Bytes waiting behind the current write.</summary>
    public int Backlog => Volatile.Read(ref _waiting).Length;

    /// <summary>Bytes of frames in memory, the current write included.</summary>
    public long Size => (long)Backlog + Volatile.Read(ref _leaving).Length;

    /// <summary>Sends what comes first, then the frames added so far, and from now on new frames.</summary>
    /// <param name="stream">The connection.</param>
    /// <param name="hello">The hello of this side, unless it was sent already.</param>
    /// <param name="floors">What was cleared here.</param>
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

    /// <summary>Adds what was cleared here, before what is added next.</summary>
    public void Add(IEnumerable<PeerFloors> floors)
    {
        foreach (PeerFloors group in floors) TryAdd(0, LaneKind.Floors, group, FloorsCodec.Write);
    }

    /// <summary>Adds a frame without a message.</summary>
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

    /// <summary>Sends the frames that were held back.</summary>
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

    /// <summary>Holds back the frames of this thread until it comes to a task that is queued for it here.</summary>
    /// <param name="threads">Those to which this thread belongs. Another of them takes the task if this one is blocked.
    /// </param>
    public void CorkUntilNext(TaskScheduler threads)
    {
        lock (_lock)
        {
            if (_isSending || _gatheredBy != 0) return;
            _gatheredBy = Environment.CurrentManagedThreadId;
        }

        // The scheduler is hidden: sending must not wait for it.
        new Task(static output => ((LaneOutput)output!).Flush(), this, TaskCreationOptions.HideScheduler)
            .Start(threads);
    }

    // The other side can start on these frames while this thread adds more.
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
            // It stays "sending": later frames are dropped, and their calls fail when the lane ends.
            onFault(fault);
        }
    }

    /// <summary>Writes the first piece of some bytes. Only one that is not taken at once needs a clock.</summary>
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
