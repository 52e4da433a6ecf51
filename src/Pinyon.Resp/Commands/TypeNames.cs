using System.Text;
using Pinyon.Values;

namespace Pinyon.Resp.Commands;

/// <summary>The names by which Redis's commands refer to the types of entries.</summary>
internal static class TypeNames
{
    public static string Get(EntryType type) => type switch
    {
        EntryType.Hash => "hash",
        EntryType.Set => "set",
        EntryType.SortedSet => "zset",
        EntryType.List => "list",
        EntryType.File => "file",
        _ => "string",
    };

    /// <summary>Returns Redis's type with the given name in any case, or null if there is none.</summary>
    public static EntryType? Find(ReadOnlySpan<byte> name)
    {
        foreach (EntryType type in Enum.GetValues<EntryType>())
        {
            if (type is not EntryType.File && Ascii.EqualsIgnoreCase(name, Get(type))) return type;
        }

        return null;
    }
}
