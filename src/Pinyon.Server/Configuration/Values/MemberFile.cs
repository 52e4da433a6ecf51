using System.Collections.Immutable;
using Pinyon.AspNetCore.Configuration;

namespace Pinyon.Server.Configuration.Values;

/// <summary>Reads a members file: <c>NAME=HOST:PORT</c> entries, separated by commas or newlines.</summary>
/// <remarks>
/// A <c>#</c> starts a comment. The last line must end with a newline, because otherwise a file that is still being
/// written, and ends in <c>node3=10.0.0.3:79</c>, would look complete.
/// </remarks>
internal static class MemberFile
{
    public static Parsed<ImmutableArray<Member>> Read(string path) => Parse(SmallFile.Read(path), path);

    /// <summary>Parses the result of reading a members file. <paramref name="path"/> is used only in errors.</summary>
    public static Parsed<ImmutableArray<Member>> Parse(Parsed<byte[]> content, string path)
    {
        (string text, ImmutableArray<string> readErrors) = SmallFile.Decode(content);
        if (readErrors is [var reason, ..]) return Invalid($"names {path}, which {reason}");

        string[] entries = [.. text.Split('\n')
            .SelectMany(line => line.Split('#')[0].Split(',', StringSplitOptions.TrimEntries))
            .Where(entry => entry.Length > 0)];
        if (entries.Length == 0) return Invalid($"names {path}, in which there is no member");

        Parsed<ImmutableArray<Member>> parsed = StaticList.Parse(string.Join(',', entries));
        List<string> errors = [.. parsed.Errors.Select(error => $"{error}, in {path}")];
        if (!text.EndsWith('\n')) errors.Add($"names {path}, whose last line may be incomplete; end it with a newline");
        return parsed with { Errors = [.. errors] };
    }

    private static Parsed<ImmutableArray<Member>> Invalid(string error) =>
        Parsed<ImmutableArray<Member>>.Invalid(error);
}
