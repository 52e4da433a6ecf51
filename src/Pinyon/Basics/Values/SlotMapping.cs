using System.Runtime.InteropServices;
using System.Text;

namespace Pinyon.Values;

/// <summary>Maps the keys of one group to slots. The default value hashes whole keys.</summary>
/// <param name="Source">The text whose hash is a key's slot.</param>
/// <param name="GroupSlot">For <see cref="SlotSource.GroupName"/>: the slot of all keys.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct SlotMapping(SlotSource Source, ushort GroupSlot = 0)
{
    /// <summary>Whether all keys have the same slot, and therefore the same owner.</summary>
    public bool HasOneSlot => Source is SlotSource.GroupName;

    public static SlotMapping Create(SlotSource source, string group) => source is SlotSource.GroupName
        ? new(source, (ushort)KeySlot.Of(Encoding.UTF8.GetBytes(group), useHashTags: false))
        : new(source);

    public int GetSlot(ReadOnlySpan<byte> key) =>
        HasOneSlot ? GroupSlot : KeySlot.Of(key, useHashTags: Source is SlotSource.HashTag);
}

/// <summary>The text whose hash is a key's slot. The numbers are sent between members.</summary>
internal enum SlotSource : byte
{
    WholeKey,

    /// <summary>The key's hash tag, or the whole key if it has none.</summary>
    HashTag,

    /// <summary>The name of the key's group.</summary>
    GroupName,
}
