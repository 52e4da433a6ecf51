using Pinyon.Entries;
using Pinyon.Messages;

namespace Pinyon.Operations;

/// <summary>The write of one key, on its way through the <see cref="KeyWriter"/> to the store.</summary>
internal ref struct KeyWrite
{
    public readonly KeySpan Key;

    private static readonly PeerItem NoMetadata = new(Key: default);

    private readonly ref readonly PeerItem _item;
    private PeerResult _result;

    /// <summary>Creates a write that refers to <paramref name="item"/> without copying it.</summary>
    public KeyWrite(PeerOperation operation, in PeerItem item)
        : this(operation, in item, item.Key, item.Value.Span, item.TimeToLive)
    {
    }

    /// <summary>Creates an unconditional set of borrowed bytes, which cannot have a <see cref="Sequence"/>.</summary>
    public KeyWrite(KeySpan key, ReadOnlySpan<byte> value, long timeToLive)
        : this(PeerOperation.Set, in NoMetadata, key, value, timeToLive)
    {
    }

    /// <summary>Creates a write of borrowed bytes, with the condition and the metadata of an item.</summary>
    public KeyWrite(PeerOperation operation, in PeerItem item, KeySpan key, ReadOnlySpan<byte> value, long timeToLive)
    {
        _item = ref item;
        Operation = operation;
        Key = key;
        Value = value;
        TimeToLive = timeToLive;
    }

    public PeerOperation Operation { get; }

    /// <summary>The condition and the metadata. A set of borrowed bytes has an empty item.</summary>
    public readonly ref readonly PeerItem Item => ref _item;

    /// <summary>The time to live in milliseconds, or 0 for the group's default.</summary>
    public long TimeToLive { get; }

    public ReadOnlySpan<byte> Value { get; }

    /// <summary>The request that contains the item, or null for a local caller that has not needed one.</summary>
    public PeerRequest? Request { get; init; }

    /// <summary>The sequence that has admitted the key, or null for a write that cannot wait.</summary>
    public WriteSequence? Sequence { get; set; }

    /// <summary>A large value that has already been received into the store, or null.</summary>
    public UncommittedValue? Received { get; init; }

    /// <summary>
    /// Whether a delete leaves the value for stale-if-error. It is reset if the value turns out not to be kept.
    /// </summary>
    public bool KeepsValue { get; set; }

    /// <summary>The status of <see cref="Result"/>.</summary>
    public PeerStatus Status { get; set; }

    /// <summary>The version of <see cref="Result"/>.</summary>
    public ulong Version { get; set; }

    /// <summary>The outcome. A successful set has only a status and a version, which are cheaper to copy.</summary>
    public PeerResult Result
    {
        readonly get => _result with { Status = Status, Version = Version };
        set
        {
            _result = value;
            Status = value.Status;
            Version = value.Version;
        }
    }

    /// <summary>The write deadline as a clock value. If the new version would be higher, nothing is changed.</summary>
    public readonly ulong NotAfter => Request?.Header.NotAfter ?? ulong.MaxValue;
}
