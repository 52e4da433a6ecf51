using Pinyon.Peers.Details;

namespace Pinyon.Peers;

/// <summary>The answer to one item of a request.</summary>
/// <param name="Status">What became of the item.</param>
/// <param name="Value">
/// The value of an entry that a get found, or that an update returns; the message of a loader that failed.
/// </param>
/// <param name="Flags">Its flag word.</param>
/// <param name="Version">
/// The version that is in force at the owner, or that the write was given; 0 = no version. With
/// <see cref="PeerStatus.Late"/>: the one that it would have been given, by its owner's clock.
/// </param>
/// <param name="TimeToLive">Milliseconds that remain to the entry; 0 = it does not expire (R10).</param>
/// <param name="Owner">With <see cref="PeerStatus.Moved"/>: the owner by the receiver's own table.</param>
internal readonly record struct PeerResult(
    PeerStatus Status,
    ReadOnlyMemory<byte> Value = default,
    uint Flags = 0,
    ulong Version = 0,
    long TimeToLive = 0,
    Member? Owner = null)
{
    /// <summary>In the flags of <see cref="PeerStatus.Moved"/>, beside the place of a stand-in: the members before it
    /// are down or leaving, so the request to it is final (R6).</summary>
    public const uint FinalStandIn = 0x100;

    /// <summary>A value above this length is sent in pieces, from where it lies.</summary>
    public const int LongestInMemory = 64 << 10;

    private readonly PeerDetail? _detail;

    /// <summary>Answers <see cref="PeerOperation.Explain"/>: the key is among the hottest of its owner.</summary>
    public bool IsHot { get; init; }

    /// <summary>A clear has left the entry only for the fail-safe of first levels.</summary>
    public bool IsExpired { get; init; }

    /// <summary>
    /// Milliseconds, from the sending of the request on, that a copy may be kept under the lease; 0 = none (R4).
    /// </summary>
    public long CopyFor { get; init; }

    /// <summary>
    /// A long value, in the place of its bytes; to be disposed. At most one result of a reply has one, the first.
    /// </summary>
    public ValueStream? Stream { get; init; }

    /// <summary>Bytes of its value.</summary>
    public long Length => Stream?.Length ?? Value.Length;

    /// <summary>Answers <see cref="PeerOperation.Touch"/> and <see cref="PeerOperation.Update"/>.</summary>
    public PeerFacts? Facts
    {
        get => _detail as PeerFacts;
        init => _detail = value;
    }

    /// <summary>Answers <see cref="PeerOperation.Scan"/>.</summary>
    public PeerPage? Page
    {
        get => _detail as PeerPage;
        init => _detail = value;
    }

    /// <summary>Reads a value that is a stream to its end, for a caller that wants its bytes.</summary>
    /// <exception cref="PeerException">The rest of it cannot be had.</exception>
    public async ValueTask<PeerResult> ReadToEndAsync(CancellationToken cancellationToken)
    {
        await using ValueStream stream = Stream!;
        byte[] value = GC.AllocateUninitializedArray<byte>((int)stream.Length);
        await stream.FillAsync(value, cancellationToken);
        return this with { Value = value, Stream = null };
    }
}
