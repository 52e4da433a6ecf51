using System.Collections.Immutable;

namespace Pinyon.Messages;

/// <summary>An immutable set of member names that fits in a message, and is compared by value.</summary>
internal sealed record MemberSet
{
    /// <summary>The most names in a set. The first names in alphabetical order are retained.</summary>
    public const int MaxCount = 64;

    public MemberSet(IEnumerable<string> names) => Names = [.. names.Order(StringComparer.Ordinal).Take(MaxCount)];

    public static MemberSet Empty { get; } = new([]);

    public ImmutableArray<string> Names { get; }

    public bool Contains(string name) => Names.Contains(name);

    public bool Equals(MemberSet? other) => other is not null && Names.SequenceEqual(other.Names);

    public override int GetHashCode() => Names.Length;
}
