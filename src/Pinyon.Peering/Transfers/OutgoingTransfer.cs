using System.Buffers;
using System.Runtime.InteropServices;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;
using Pinyon.Values;

namespace Pinyon.Peering.Transfers;

/// <summary>
/// A large message that is being sent. Its values stay in the caller's memory or in the store, and are at most
/// copied into each data frame. Not thread-safe.
/// </summary>
internal sealed class OutgoingTransfer
{
    private readonly Queue<ReadOnlyMemory<byte>> _values = [];
    private readonly ValueStream? _stream;
    private readonly TaskCompletionSource _ended = new();
    private ReadOnlyMemory<byte> _current;

    private OutgoingTransfer(
        ReadOnlyMemory<byte> metadata, IEnumerable<ReadOnlyMemory<byte>> values, ValueStream? stream)
    {
        _stream = stream;
        MemoryBytes = metadata.Length;
        foreach (ReadOnlyMemory<byte> value in values.Where(static value => !value.IsEmpty))
        {
            _values.Enqueue(value);
            MemoryBytes += value.Length;
        }

        MessageLength = MemoryBytes + (stream?.Length ?? 0);

        // Every transfer needs a body, even that of a short message without values. Such a message is sent as a
        // transfer if its estimated size exceeds one frame, as that of a scan page with many small entries does.
        int headLength = (int)Math.Min(Math.Min(metadata.Length, TransferStart.MaxHeadLength), MessageLength - 1);
        Head = metadata[..headLength];
        _current = metadata[headLength..];
        UnsentBytes = MessageLength - headLength;
    }

    /// <inheritdoc cref="TransferStart.Head"/>
    public ReadOnlyMemory<byte> Head { get; }

    /// <summary>The length of the whole message, in bytes.</summary>
    public long MessageLength { get; }

    /// <summary>The length of the message without a value that is streamed from the store, in bytes.</summary>
    public long MemoryBytes { get; }

    /// <summary>The number of bytes of the body that are in no data frame yet.</summary>
    public long UnsentBytes { get; private set; }

    /// <summary>Called after each data frame, under the lock of the connection's writer.</summary>
    public Action? OnProgress { get; set; }

    /// <summary>The exception with which reading a value has failed, or null.</summary>
    public Exception? Error { get; set; }

    /// <summary>Called by <see cref="End"/> with the <see cref="Error"/>, if there is one.</summary>
    public Action<Exception>? OnFailed { get; set; }

    /// <summary>Completes when the values are no longer read, because they were sent or the transfer failed.</summary>
    public Task Ended => _ended.Task;

    public static OutgoingTransfer Create(PeerRequest request)
    {
        var metadata = new ByteWriter();
        RequestCodec.Write(request, metadata, includesValues: false);
        return new(metadata.WrittenMemory, request.Items.Select(static item => item.Value), request.Items[0].Stream);
    }

    public static OutgoingTransfer Create(PeerReply reply)
    {
        var metadata = new ByteWriter();
        ReplyCodec.Write(reply, metadata, includesValues: false);
        return new(metadata.WrittenMemory, reply.Results.Select(static each => each.Value), reply.Results[0].Stream);
    }

    /// <summary>Appends the next <paramref name="count"/> bytes of the body to <paramref name="frame"/>.</summary>
    /// <exception cref="IOException">The stored value was replaced.</exception>
    public void CopyTo(IBufferWriter<byte> frame, int count)
    {
        Memory<byte> free = frame.GetMemory(count)[..count];
        while (!free.IsEmpty) free = free[Read(free)..];
        frame.Advance(count);
        OnSent(count);
    }

    /// <summary>
    /// Offers the next <paramref name="count"/> bytes to a sink that takes all of them. Returns false, and offers
    /// nothing, unless they are all in one array or in the pinned memory of the store.
    /// </summary>
    public bool TrySendTo(IByteSink frame, int count)
    {
        if (_current.IsEmpty && !_values.TryDequeue(out _current))
        {
            if (_stream!.SendTo(frame, count) == 0) return false;
        }
        else
        {
            if (_current.Length < count || !MemoryMarshal.TryGetArray(_current, out _)) return false;
            frame.Send(new ReadOnlySequence<byte>(_current[..count]));
            _current = _current[count..];
        }

        OnSent(count);
        return true;
    }

    /// <summary>Completes <see cref="Ended"/>. The caller must hold no lock.</summary>
    public void End()
    {
        if (Error is { } error) OnFailed?.Invoke(error);
        _ended.TrySetResult();
    }

    private void OnSent(int count)
    {
        UnsentBytes -= count;
        OnProgress?.Invoke();
    }

    private int Read(Memory<byte> destination)
    {
        if (_current.IsEmpty && !_values.TryDequeue(out _current))
        {
            ValueTask<int> read = _stream!.ReadAsync(destination);
            int bytes = read.IsCompleted ? read.Result : 0;
            Invariant.Assert(bytes > 0, "Only an unread value in the local store is sent as a stream.");
            return bytes;
        }

        int count = Math.Min(_current.Length, destination.Length);
        _current[..count].CopyTo(destination);
        _current = _current[count..];
        return count;
    }
}
