namespace Pinyon.Text;

/// <summary>
/// Formats option names and values for validation messages, as they appear in C# code. The server overrides this class
/// to use its flag syntax, so that both share the same validation rules.
/// </summary>
internal class OptionWords
{
    public static OptionWords OfCode { get; } = new();

    /// <summary>Returns the display name of a node option, given its property name.</summary>
    public virtual string Node(string option) => option;

    /// <summary>Returns the display name of a group option, given its property name.</summary>
    public virtual string Group(string option) => option;

    public virtual string Size(long bytes) => $"{bytes}";

    /// <summary>Formats a minimum size in bytes. An override may round up to a value that a user would write.</summary>
    public virtual string LeastSize(long bytes) => $"{bytes}";

    public virtual string Time(TimeSpan time) => $"{time}";
}
