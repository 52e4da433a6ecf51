using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Store;

namespace Pinyon.Operations;

/// <summary>The write of one key, on its way from the <see cref="OperationExecutor"/> to the store.</summary>
internal readonly ref struct KeyWrite
{
    private readonly ref readonly PeerItem _item;

    /// <summary>Creates a write that refers to <paramref name="item"/> without copying it.</summary>
    /// <param name="operation">The kind of write.</param>
    /// <param name="item">The key, with the condition and the metadata of the write.</param>
    /// <param name="value">The value of a set. It takes the place of the item's value.</param>
    public KeyWrite(PeerOperation operation, in PeerItem item, ReadOnlySpan<byte> value)
    {
        _item = ref item;
        Operation = operation;
        Value = value;
    }

    public PeerOperation Operation { get; }

    public ref readonly PeerItem Item => ref _item;

    public ReadOnlySpan<byte> Value { get; }

    /// <summary>
    /// The request that contains the item, or null for a caller on this node whose write has not waited for anything
    /// since its ownership was checked.
    /// </summary>
    public PeerRequest? Request { get; init; }

    /// <summary>A large value that has already been received into the store, or null.</summary>
    public UncommittedEntry? Received { get; init; }

    /// <summary>The times with which the prefix of <see cref="Received"/> was created, or null.</summary>
    public ReloadTimes? ReceivedTimes { get; init; }

    /// <summary>The write deadline as a clock value. If the new version would be higher, nothing is changed.</summary>
    public ulong NotAfter => Request?.Header.NotAfter ?? ulong.MaxValue;
}
