using System.Collections.Immutable;
using Pinyon.AspNetCore.Configuration;

namespace Pinyon.Server.Configuration.Values;

/// <summary>Reads a members file: <c>NAME=HOST:PORT</c> entries, separated by commas or newlines.</summary>
/// <remarks>A <c>#</c> starts a comment.</remarks>
internal static class MemberFile
{
    public static Parsed<ImmutableArray<Member>> Read(string path) => Parse(SmallFile.Read(path), path);

    /// <summary>Parses the result of reading a members file. <paramref name="path"/> is used only in errors.</summary>
    public static Parsed<ImmutableArray<Member>> Parse(Parsed<byte[]> content, string path)
    {
        (string text, ImmutableArray<string> readErrors) = SmallFile.Decode(content);
        if (readErrors is [var reason, ..]) return Invalid($"names {path}, which {reason}");

        string[] entries = [.. TextDecoder.GetLinesWithoutComments(text)
            .SelectMany(line => line.Split(',', StringSplitOptions.TrimEntries))
            .Where(entry => entry.Length > 0)];
        if (entries.Length == 0) return Invalid($"names {path}, in which there is no member");

        Parsed<ImmutableArray<Member>> parsed =
            ValueParsers.MemberList(string.Join(',', entries), StaticList.IsLineName, StaticList.LineNameForm);
        return parsed with { Errors = [.. parsed.Errors.Select(error => $"{error}, in {path}")] };
    }

    private static Parsed<ImmutableArray<Member>> Invalid(string error) =>
        Parsed<ImmutableArray<Member>>.Invalid(error);
}
