using System.Collections.Immutable;
using Pinyon.AspNetCore.Configuration;

namespace Pinyon.Server.Configuration.Values;

/// <summary>
/// Parses member names and the member list of <c>--static</c>. The server allows only ASCII letters, digits, dots,
/// underscores and hyphens in a name.
/// </summary>
/// <remarks>
/// Separators and spaces are excluded because names appear in lists, log lines and metric labels. Non-ASCII letters are
/// excluded because Unicode can encode some in two ways, and keys are assigned to members by hashing the bytes of their
/// names.
/// </remarks>
internal static class StaticList
{
    public const string NameForm = "a name of 1 to 255 letters (A-Z, a-z), digits, dots, underscores and hyphens";

    public const string LineNameForm = $"{NameForm} that does not begin with a hyphen (only # starts a comment)";

    public static Parsed<ImmutableArray<Member>> Parse(string text) => ValueParsers.MemberList(text, IsName, NameForm);

    public static Parsed<string> ParseName(string text) => ValueParsers.Check(text, IsName(text), text, NameForm);

    public static bool IsName(string text) =>
        Member.IsValidName(text) && text.All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '_' or '-');

    /// <summary>
    /// Returns true for a name that may begin a line of a file. A line that someone tried to comment out with another
    /// marker than <c>#</c>, such as <c>//</c> or <c>--</c>, must be an error instead of staying in effect.
    /// </summary>
    public static bool IsLineName(string text) => IsName(text) && text[0] is not '-';
}
