using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Configuration.Groups;

/// <summary>One row of the table in <see cref="GroupWords"/>.</summary>
/// <param name="Name">As <c>--groups</c> has it: <c>max-entries</c>.</param>
/// <param name="Option">The property of <see cref="GroupOptions"/> or <see cref="GroupSetting"/> that it sets.</param>
/// <param name="Default">The default as a user would write it; null if there is none.</param>
/// <param name="Meaning">What it sets.</param>
/// <param name="Take">Parses a value, and returns the group with it.</param>
internal sealed record GroupWord(
    string Name, string Option, string? Default, string Meaning, Func<GroupSetting, string, Parsed<GroupSetting>> Take)
{
    /// <summary>Whether a key means this word: case, - and _ do not matter.</summary>
    public bool IsNamed(string key) => Fold(key).Equals(Fold(Name), StringComparison.OrdinalIgnoreCase);

    private static string Fold(string name) => string.Concat(name.Split('-', '_'));
}
