using System.Collections.Immutable;
using Pinyon.AspNetCore.Configuration;

namespace Pinyon.Server.Configuration.Values;

/// <summary>Parses member names and <c>--static</c> lists with the server's restricted character set.</summary>
/// <remarks>
/// Names appear in lists, log lines and metric labels, and are hashed byte by byte for the ring. They therefore contain
/// no separators, no spaces, and no letters that Unicode can encode in two ways.
/// </remarks>
internal static class StaticList
{
    public const string NameForm = "a name of 1 to 255 letters (A-Z, a-z), digits, dots, underscores and hyphens";

    public static Parsed<ImmutableArray<Member>> Parse(string text) => ValueParsers.MemberList(text, IsName, NameForm);

    public static Parsed<string> ParseName(string text) => ValueParsers.Check(text, IsName(text), text, NameForm);

    public static bool IsName(string text) =>
        Member.IsValidName(text) && text.All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '_' or '-');
}
