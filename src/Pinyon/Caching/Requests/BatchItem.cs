using System.Runtime.InteropServices;
using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Requests;

/// <summary>
/// A caller's item and its latest outcome. An item that a shared frame answers is never converted to a
/// <see cref="PeerItem"/>, and its result stays bytes.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal struct BatchItem
{
    /// <summary>The key, with its slot in the group.</summary>
    public CacheKey Key;

    public ReadOnlyMemory<byte> Value;

    /// <inheritdoc cref="PeerItem.TimeToLive"/>
    public long TimeToLive;

    /// <inheritdoc cref="PeerItem.Detail"/>
    public PeerDetail? Detail;

    /// <inheritdoc cref="PeerItem.IsRepeated"/>
    public bool IsRepeated;

    /// <summary>Links the items of a <see cref="FramedBatch"/>: the position of the next one in their call.</summary>
    public byte Next;

    /// <summary>The boxed <see cref="PeerItem"/> if it has a condition or metadata, and otherwise null.</summary>
    private readonly object? _options;

    private FrameResult _result;
    private byte[]? _resultBytes;
    private ItemOutcome[]? _outcomes;

    /// <summary>The position of the outcome in <see cref="_resultBytes"/> or in <see cref="_outcomes"/>.</summary>
    private int _position;

    public BatchItem(in PeerItem item, in CacheKey key)
    {
        Key = key;
        Value = item.Value;
        TimeToLive = item.TimeToLive;
        Detail = item.Detail;
        IsRepeated = item.IsRepeated;
        bool isPlain = item is { Flags: 0, TimeToIdle: 0, ContentType: null, Tags.IsDefaultOrEmpty: true, Stream: null }
            and { When: Condition.Always, Type: EntryType.String, IsHot: false, IsForL1: false, WantsLoadLease: false };
        _options = isPlain ? null : item;
    }

    /// <summary>Whether a <see cref="FrameItem"/> can express everything that the item asks for.</summary>
    public readonly bool FitsFrame => _options is null && !IsRepeated && Detail switch
    {
        PeerReadOptions read => read is { IsPrivate: false, IsLoadOverdue: false } && read.Start.Equals(Index.Start),

        // A write cannot be repeated outside the frame if its result turns out to be large.
        PeerProcedure { Keys.Length: 1, Ticket: null, Origin: 0 } call =>
            call is { Kind: ProcedureKind.ReadOnly } or { MaxCopiedBytes: 0 },
        var other => other is null,
    };

    public readonly bool IsUnconditional => _options is null or PeerItem { When: Condition.Always };

    /// <summary>The status that a shared frame has returned, or null if the outcome has another source.</summary>
    public readonly PeerStatus? FrameStatus => _resultBytes is null ? null : _result.Status;

    /// <summary>The length of the outcome's value.</summary>
    public readonly long ResultLength => _outcomes?[_position].Result.Length ?? _result.ValueLength;

    /// <summary>The version in the outcome.</summary>
    public readonly ulong ResultVersion => _outcomes?[_position].Result.Version ?? _result.Version;

    /// <summary>The outcome, which is the default value if there is none.</summary>
    public readonly ItemOutcome Outcome =>
        _resultBytes is null ? _outcomes?[_position] ?? default : new(_result.ToResult(_resultBytes, _position));

    public readonly PeerItem ToPeerItem()
    {
        PeerItem item = _options as PeerItem? ?? new(Key, Value, TimeToLive: TimeToLive);
        return item with { Key = Key, Detail = Detail, IsRepeated = IsRepeated };
    }

    /// <summary>Gets the value of an outcome that is a string, a miss or the result of a procedure.</summary>
    /// <param name="value">The string that was read or the procedure's result, or null if the key is missing.</param>
    public readonly bool TryGetValue(out ReadOnlyMemory<byte>? value)
    {
        PeerStatus status = _outcomes?[_position].Result.Status ?? _result.Status;
        value = null;
        if (_outcomes?[_position] is { Error: not null } or { Type: not EntryType.String }) return false;
        if (status is PeerStatus.NotFound) return true;
        value = _outcomes?[_position].Value ?? new ReadOnlyMemory<byte>(_resultBytes, _position, _result.ValueLength);
        return status is PeerStatus.Found or PeerStatus.Executed;
    }

    public void SetResult(in FrameResult result, byte[] bytes, int start)
    {
        _result = result;
        _resultBytes = bytes;
        _outcomes = null;
        _position = start;
    }

    public void SetOutcome(ItemOutcome[] outcomes, int index)
    {
        _resultBytes = null;
        _outcomes = outcomes;
        _position = index;
    }

    /// <summary>Forgets the outcome, so that its value can be collected.</summary>
    public void ClearOutcome()
    {
        _outcomes?[_position] = default;
        _resultBytes = null;
        _result = default;
    }
}
