using System.Diagnostics.CodeAnalysis;

namespace Pinyon.AspNetCore.Configuration;

/// <summary>Reads and parses the settings of one configuration section, and collects all errors.</summary>
/// <param name="sources">
/// The section as it appears in each configuration source, highest priority first. There is at least one.
/// </param>
/// <param name="errors">Receives one message per error.</param>
internal sealed class SettingReader(IReadOnlyList<SettingNode> sources, List<string> errors)
{
    private readonly List<string> _knownKeys = [];

    /// <summary>
    /// The configuration section that this reader reads, as it appears in the highest-priority configuration source.
    /// </summary>
    public SettingNode Section => sources[0];

    /// <summary>Returns the range that the values of a key must be in. By default, no key has a range.</summary>
    public Func<string, (string? Min, string? Max)> GetRange { get; init; } = static _ => default;

    /// <summary>
    /// Returns the setting <paramref name="key"/> from each configuration source that sets it. Also records the key as
    /// valid, so that <see cref="RejectUnknownKeys"/> does not report it.
    /// </summary>
    public List<SettingNode> FindAll(string key)
    {
        if (!_knownKeys.Contains(key)) _knownKeys.Add(key);
        return [.. sources.SelectMany(source => source.FindAll(key))];
    }

    /// <summary>
    /// Returns the setting <paramref name="key"/> from the highest-priority configuration source that sets it, or null
    /// if no source does.
    /// </summary>
    public SettingNode? Find(string key) => FindAll(key).FirstOrDefault();

    /// <summary>Returns a setting that <see cref="Find"/> skips because it is an empty string, or null.</summary>
    public SettingNode? FindEmptyText(string key) => sources.SelectMany(source => source.Children)
        .FirstOrDefault(node => node.IsEmptyText && SettingNode.KeysEqual(node.Key, key));

    /// <summary>Returns a reader for a nested section, or null if no source has that section.</summary>
    public SettingReader? GetSection(string key) => FindAll(key) is [_, ..] nodes ? new(nodes, errors) : null;

    /// <summary>Parses a setting. Returns false if the setting is not set or is invalid.</summary>
    public bool TryRead<T>(string key, Func<string, Parsed<T>> parse, [MaybeNullWhen(false)] out T value)
    {
        value = default;
        if (Find(key) is not { IsInvalid: false } node) return false;

        (string? min, string? max) = GetRange(key);
        Parsed<T> parsed = node.Value is { } text
            ? ValueParsers.InRange(text, parse, min, max)
            : Parsed<T>.Invalid("takes a single value, not an object or an array");
        foreach (string error in parsed.Errors) Reject(node, error);
        value = parsed.Value;
        return parsed.IsValid;
    }

    /// <summary>Parses a setting, and passes the value to <paramref name="assign"/> if it is set and valid.</summary>
    public void Bind<T>(string key, Func<string, Parsed<T>> parse, Action<T> assign)
    {
        if (TryRead(key, parse, out T? value)) assign(value);
    }

    /// <summary>
    /// Converts a list setting to comma-separated text, so that all its notations share one parser. The array
    /// <c>["a", "b"]</c> becomes <c>a,b</c>. If <paramref name="isMap"/> is true, <c>{"a": "x"}</c> becomes <c>a=x</c>.
    /// </summary>
    public void FlattenList(string key, bool isMap = false)
    {
        if (Find(key) is not { Value: null } node) return;
        node.Value = string.Join(',', node.Children.Select(
            item => isMap && item.Value?.Contains('=') is not true ? $"{item.Key}={item.Value}" : item.Value));
    }

    /// <summary>Reports an error about a setting, and marks the setting as invalid.</summary>
    /// <param name="node">The setting.</param>
    /// <param name="error">The rest of a sentence that begins with the setting's name.</param>
    public void Reject(SettingNode node, string error)
    {
        node.IsInvalid = true;
        errors.Add($"{node.Subject} {error}.");
    }

    /// <summary>
    /// Reports an error for every key in the configuration section that no code has asked this reader for. The error
    /// suggests the key that the user probably meant.
    /// </summary>
    /// <remarks>
    /// In an entry of a group list, an option that resembles no known one may be a fragment of a connection string or
    /// a URL. It is not quoted, the options after it are dropped, and the entry is marked as invalid.
    /// </remarks>
    public void RejectUnknownKeys()
    {
        foreach (SettingNode source in sources)
        {
            string Spell(string key) => source.IsListEntry ? GroupListParser.GetOptionName(key) : key;
            string keys = string.Join(", ", _knownKeys.Select(Spell));
            if (source.Value is not null) Reject(source, $"takes nested keys, not a single value; the keys are {keys}");

            int foreign = source.IsListEntry ? source.Children.FindIndex(child => FindNearest(child.Key) is null) : -1;
            if (foreign >= 0) source.Children.RemoveRange(foreign, source.Children.Count - foreign);

            errors.AddRange(source.ValidateKeys(_knownKeys, unknown =>
                FindNearest(unknown) is { } nearest ? $"did you mean {Spell(nearest)}?" : $"the settings are {keys}."));
            if (foreign < 0) continue;

            string position = source.Children is [.., var last] ? $"after {Spell(last.Key)}" : "after the name";
            Reject(source, $"has an unknown option {position}, which is not shown because it may be part of a "
                + $"password; the settings are {keys}");
        }
    }

    private string? FindNearest(string key) =>
        Spelling.FindNearest(key, _knownKeys, known => known)
        ?? Spelling.FindNearest(key, _knownKeys, GroupListParser.GetOptionName);
}
