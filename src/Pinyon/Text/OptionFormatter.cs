namespace Pinyon.Text;

/// <summary>
/// Formats option names and values for validation messages, as they appear in C# code. The server overrides this class
/// to use its flag syntax, so that both share the same validation rules.
/// </summary>
internal class OptionFormatter
{
    public static OptionFormatter Default { get; } = new();

    /// <summary>Returns the display name of a node option, given its property name.</summary>
    public virtual string FormatNodeOption(string option) => option;

    /// <summary>Returns the display name of a group option, given its property name.</summary>
    public virtual string FormatGroupOption(string option) => option;

    public virtual string FormatSize(long bytes) => $"{bytes}";

    /// <summary>Formats a minimum size in bytes. An override may round up to a value that a user would write.</summary>
    public virtual string FormatMinSize(long bytes) => $"{bytes}";

    public virtual string FormatDuration(TimeSpan time) => $"{time}";
}
