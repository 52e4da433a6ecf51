namespace Pinyon.Messages;

/// <summary>One change in a <see cref="PeerPatchChain"/>.</summary>
/// <param name="BaseVersion">The version of the entry to which the change applies.</param>
/// <param name="BaseChecksum">The checksum of that entry, whose version alone does not identify its value.</param>
/// <param name="Ranges">The encoded ranges to write. Empty if only the entry's expiration has changed.</param>
internal readonly record struct PeerPatch(ulong BaseVersion, ulong BaseChecksum, ReadOnlyMemory<byte> Ranges)
{
    /// <summary>The size of a patch in a message, without its ranges.</summary>
    public const int HeaderBytes = (2 * sizeof(ulong)) + sizeof(uint);

    /// <summary>The size of the patch in a message.</summary>
    public int Bytes => HeaderBytes + Ranges.Length;
}
