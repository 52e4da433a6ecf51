namespace Pinyon.Configuration;

/// <summary>A validation error of one option.</summary>
/// <param name="Option">The name of the option's property.</param>
/// <param name="Message">The error text that follows the option's name, such as "must not be null".</param>
/// <param name="Group">The name of the group that has the option, or null for an option of the node.</param>
internal sealed record OptionError(string Option, string Message, string? Group = null)
{
    /// <summary>
    /// Returns the option's property name for an error message, preceded by the group's name if there is one.
    /// </summary>
    public static string Describe(string option, string? group) =>
        group is null ? option : $"Group '{group}': {option}";

    public override string ToString() => $"{Describe(Option, Group)} {Message}.";
}
