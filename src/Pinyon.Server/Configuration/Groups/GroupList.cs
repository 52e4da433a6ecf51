using System.Collections.Immutable;
using System.Text.Json;
using System.Text.RegularExpressions;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Configuration.Groups;

/// <summary>The value of <c>--groups</c>: groups separated by commas, or a JSON object.</summary>
internal static partial class GroupList
{
    //     users=https://origin.example/users/{key};ttl=60s , docs=file:/srv/docs , sessions;time-to-idle=30m
    //     name  the word "from"                    other GroupWords
    //
    //     {"users": {"From": "https://origin.example/users/{key}", "Ttl": "60s"}, "sessions": {"Idle": "30m"}}
    //
    // In a list, a comma or semicolon in a URL is written %2C or %3B; a query that has one needs JSON.
    public const string Form = "NAME or NAME=FROM, each with any ;WORD=VALUE";

    /// <summary>What configuration files of .NET allow.</summary>
    public static JsonDocumentOptions JsonForm =>
        new() { CommentHandling = JsonCommentHandling.Skip, AllowTrailingCommas = true };

    /// <summary>Reads every group and reports everything that is wrong with any of them.</summary>
    public static Parsed<ImmutableArray<GroupSetting>> Parse(string text)
    {
        Parsed<GroupSetting>[] groups = text.TrimStart().StartsWith('{') ? ParseJson(text) : ParseList(text);
        return new(
            [.. groups.Select(group => group.Value).Where(group => group is not null)],
            [.. groups.SelectMany(group => group.Problems)]);
    }

    // A connection string would be split, and pieces of its password be reported as unknown words.
    private static Parsed<GroupSetting>[] ParseList(string text) => ConnectionString().IsMatch(text)
        ? [Bad("takes no connection string in a list; use connection-file, connection-env or JSON")]
        : [.. text.Split(',', StringSplitOptions.TrimEntries).Select(ParseEntry)];

    private static Parsed<GroupSetting> ParseEntry(string entry)
    {
        string[][] pairs = [.. entry.Split(';', StringSplitOptions.TrimEntries).Select(word => word.Split('=', 2))];
        string name = pairs[0][0];
        if (name.Length == 0) return Bad($"takes groups of the form {Form}, not {GroupOrigin.Quoted(entry)}");

        List<(string, string?)> words = [.. pairs.Skip(1).Select(pair => (pair[0], pair.ElementAtOrDefault(1) ?? ""))];
        if (pairs[0] is [_, { } from]) words.Insert(0, ("from", from));
        return ParseGroup(name, words);
    }

    private static Parsed<GroupSetting>[] ParseJson(string text)
    {
        try
        {
            using var json = JsonDocument.Parse(text, JsonForm);
            return [.. json.RootElement.EnumerateObject().Select(ParseObject)];
        }
        catch (JsonException exception)
        {
            return [Bad($"is not JSON: the mistake is in line {exception.LineNumber + 1}")];
        }
        catch (InvalidOperationException)
        {
            return [Bad("has an escape such as \\ud83d that stands for half a character")];
        }
    }

    private static Parsed<GroupSetting> ParseObject(JsonProperty group) => group.Value.ValueKind == JsonValueKind.Object
        ? ParseGroup(group.Name, group.Value.EnumerateObject()
            .Where(word => word.Value.ValueKind != JsonValueKind.Null || GroupWords.Find(word.Name) is null)
            .Select(word => (word.Name, TextOf(word.Value))))
        : Bad($$"""(group '{{group.Name}}') takes an object such as {"Ttl": "60s"}""");

    private static string? TextOf(JsonElement value) =>
        value.ValueKind is JsonValueKind.Object or JsonValueKind.Array ? null : value.ToString();

    private static Parsed<GroupSetting> ParseGroup(string name, IEnumerable<(string Key, string? Text)> words)
    {
        var group = new GroupSetting(new GroupOptions { Name = name });
        List<string> problems = [];
        foreach ((string key, string? text) in words) group = Take(group, key, text, problems);
        if (group.Database is not null && !group.Sets(nameof(GroupOptions.MaxConcurrentLoads)))
        {
            group.Options.MaxConcurrentLoads = GroupWords.DefaultSqlLoads;
        }

        problems.AddRange(GroupOrigin.ProblemsOf(group));
        problems.AddRange(WithLoader(group).Validate(new ValueWords()));
        return new(group, [.. problems.Distinct().Select(problem => $"(group '{name}') {problem.TrimEnd('.')}")]);
    }

    private static GroupSetting Take(GroupSetting group, string key, string? text, List<string> problems)
    {
        if (GroupWords.Find(key) is not { } word)
        {
            problems.Add($"has no word {key}; {GroupWords.HintFor(key)}");
            return group;
        }

        if (group.Words.Contains(word)) problems.Add($"is given {word.Name} more than once");
        else group = group with { Words = group.Words.Add(word) };
        Parsed<GroupSetting> taken = text is null ? Bad("takes one value, not several") : word.Take(group, text);
        problems.AddRange(taken.Problems.Select(problem => $"{key} {problem}"));
        return taken.IsGood ? taken.Value : group;
    }

    // Some options are valid only with a loader. The real one is made when the node is built; any will do here.
    private static GroupOptions WithLoader(GroupSetting group)
    {
        GroupOptions options = group.Options.Clone();
        if (group.Sets(nameof(GroupOptions.Loader))) options.Loader = (_, _, _) => new(LoadResult.NotFound);
        return options;
    }

    private static Parsed<GroupSetting> Bad(string problem) => Parsed<GroupSetting>.Bad(problem);

    [GeneratedRegex(
        @";\s*(?:connection|password|pwd)\s*=|(?:postgres|postgresql|mysql|mariadb)://", RegexOptions.IgnoreCase, 1000)]
    private static partial Regex ConnectionString();
}
