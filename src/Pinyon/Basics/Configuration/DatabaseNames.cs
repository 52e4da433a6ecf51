using System.Collections.Immutable;

namespace Pinyon.Configuration;

/// <summary>The names of the groups that are Redis databases without any configuration.</summary>
internal static class DatabaseNames
{
    /// <summary>The group of database 0.</summary>
    public const string Default = "default";

    /// <summary>The number of databases.</summary>
    public const int Count = 16;

    /// <summary>The names by database number: <c>default</c>, and <c>db1</c> to <c>db15</c>.</summary>
    public static ImmutableArray<string> All { get; } =
        [Default, .. Enumerable.Range(1, Count - 1).Select(number => $"db{number}")];

    /// <summary>Returns the database number that a group name stands for, or null if it is another name.</summary>
    public static int? FindNumber(ReadOnlySpan<char> group)
    {
        for (int number = 0; number < Count; number++)
        {
            if (group.SequenceEqual(All[number].AsSpan())) return number;
        }

        return null;
    }

    /// <summary>Returns whether a name is one of <c>db1</c> to <c>db15</c>, which a node creates on demand.</summary>
    public static bool IsNumbered(ReadOnlySpan<char> group) => FindNumber(group) > 0;
}
