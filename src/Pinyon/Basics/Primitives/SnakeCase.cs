using System.Collections.Frozen;
using System.Text.Json;

namespace Pinyon.Primitives;

/// <summary>
/// Converts enum values to snake-case names, such as <c>not_found</c>, for use in metrics and traces. The names are
/// computed once.
/// </summary>
internal static class SnakeCase<T>
    where T : struct, Enum
{
    private static readonly FrozenDictionary<T, string> Names = Enum.GetValues<T>()
        .ToFrozenDictionary(value => value, value => JsonNamingPolicy.SnakeCaseLower.ConvertName(value.ToString()));

    public static string Of(T value) => Names[value];
}
