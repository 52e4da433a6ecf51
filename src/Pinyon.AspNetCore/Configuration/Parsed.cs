using System.Collections.Immutable;

namespace Pinyon.AspNetCore.Configuration;

/// <summary>The result of parsing a setting's text: a value, or validation errors.</summary>
/// <param name="Value">The parsed value. It is undefined if there are errors.</param>
/// <param name="Errors">
/// Messages that complete a sentence beginning with the setting's name, such as "takes a whole number, not 'x'".
/// </param>
internal readonly record struct Parsed<T>(T Value, ImmutableArray<string> Errors)
{
    public bool IsValid => Errors.IsEmpty;

    public static Parsed<T> Valid(T value) => new(value, []);

    public static Parsed<T> Invalid(string error) => new(default!, [error]);
}
