namespace Pinyon.Messages;

/// <summary>The latest changes to an entry's value, which a replica receives instead of the value.</summary>
/// <param name="Length">The length of the resulting value.</param>
/// <param name="Checksum">The checksum of the resulting entry.</param>
/// <param name="Patches">Consecutive patches, oldest first, none of which shortens the value. May be empty.</param>
internal sealed record PeerPatchChain(int Length, ulong Checksum, PeerPatch[] Patches)
{
    /// <summary>The maximum total size of the patches in one chain.</summary>
    public const int MaxBytes = 2 << 20;

    /// <summary>The total size of the patches.</summary>
    public long Bytes => Patches.Sum(static patch => (long)patch.Bytes);
}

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
