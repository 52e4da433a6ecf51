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
