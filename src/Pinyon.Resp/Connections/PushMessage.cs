using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Connections;

/// <summary>
/// An encoded push message in three parts, so that a large payload is copied only into a <see cref="PushQueue"/>, whose
/// memory is budgeted.
/// </summary>
/// <param name="head">The bytes before the payload, or the whole message.</param>
/// <param name="payload">The payload.</param>
/// <param name="tail">The bytes after the payload.</param>
internal readonly ref struct PushMessage(
    ReadOnlySpan<byte> head, ReadOnlySpan<byte> payload = default, ReadOnlySpan<byte> tail = default)
{
    private readonly ReadOnlySpan<byte> _head = head;
    private readonly ReadOnlySpan<byte> _payload = payload;
    private readonly ReadOnlySpan<byte> _tail = tail;

    public int Length => _head.Length + _payload.Length + _tail.Length;

    public static implicit operator PushMessage(ReadOnlySpan<byte> message) => new(message);

    /// <summary>Appends the whole message to a buffer, or nothing if the buffer's budget is used up.</summary>
    public bool TryAppendTo(ByteBuffer buffer)
    {
        if (!buffer.TryEnsureFree(Length)) return false;
        Span<byte> target = buffer.FreeSpan;
        _head.CopyTo(target);
        _payload.CopyTo(target[_head.Length..]);
        _tail.CopyTo(target[(_head.Length + _payload.Length)..]);
        buffer.Advance(Length);
        return true;
    }
}
