using Pinyon.Cli.Output;

namespace Pinyon.Cli.Doctor.Checks;

/// <summary>The value that a setting or another property has on one member.</summary>
internal sealed record MemberValue(string Member, string Value)
{
    /// <summary>Describes differing values, such as <c>3s on a and b; 5s on c</c>. Null if all are equal.</summary>
    public static string? DescribeDifference(IEnumerable<MemberValue> values)
    {
        string[] variants =
        [
            .. values
                .GroupBy(each => each.Value, each => each.Member, StringComparer.Ordinal)
                .OrderByDescending(members => members.Count())
                .Select(members => $"{members.Key} on {Format.Names(members)}"),
        ];
        return variants.Length > 1 ? string.Join("; ", variants) : null;
    }
}
