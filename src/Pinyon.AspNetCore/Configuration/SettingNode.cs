using System.Text.Json;
using Microsoft.Extensions.Configuration;

namespace Pinyon.AspNetCore.Configuration;

/// <summary>One key in a tree of unparsed settings. Every configuration source is converted to such a tree.</summary>
/// <remarks>
/// Unlike <see cref="IConfiguration"/>, the tree records the source of each value, preserves the order of keys, and
/// allows colons in the names of groups.
/// </remarks>
/// <param name="key">The key, as the user spelled it.</param>
/// <param name="subject">Names the setting and its source at the start of an error message.</param>
/// <param name="value">The text of the setting, or null for a section.</param>
internal sealed class SettingNode(string key, string subject, string? value = null)
{
    public string Key => key;

    /// <summary>
    /// The name and source of the setting, as shown at the start of an error message, such as <c>--memory (MemoryBytes
    /// in a.json)</c>.
    /// </summary>
    public string Subject => subject;

    /// <summary>The text of the setting without surrounding white space, or null for a section.</summary>
    public string? Value { get; set => field = value?.Trim(); } = value?.Trim();

    public List<SettingNode> Children { get; init; } = [];

    /// <summary>
    /// Whether an error was already reported for this setting. An invalid setting still overrides the same setting in
    /// lower-priority configuration sources, because the user did not intend to use their value.
    /// </summary>
    public bool IsInvalid { get; set; }

    /// <summary>
    /// Whether this node was parsed from an entry of a group list, such as <c>users;ttl=60s</c>. Error messages then
    /// suggest option names in the list's spelling (<c>time-to-idle</c> instead of <c>TimeToIdle</c>).
    /// </summary>
    public bool IsListEntry { get; init; }

    /// <summary>Whether the setting is an empty string in JSON. Like <c>null</c>, that counts as not set.</summary>
    public bool IsEmptyText { get; private set; }

    public bool IsSet => Value is not null || Children.Count > 0 || IsInvalid;

    public bool HasErrors => IsInvalid || Children.Exists(child => child.HasErrors);

    /// <summary>
    /// Whether the child settings were merged from several configuration providers. The same key may then occur in
    /// several spellings, which is not reported as a duplicate.
    /// </summary>
    private bool IsMerged { get; init; }

    /// <summary>Compares two keys, ignoring case, hyphens and underscores.</summary>
    public static bool KeysEqual(string left, string right) => Normalize(left) == Normalize(right);

    public static SettingNode FromConfiguration(IConfiguration configuration)
    {
        var section = configuration as IConfigurationSection;

        // Put keys with underscores first, so that MEMORY_BYTES takes precedence over MemoryBytes when both are set.
        // Underscores are typical of environment variables, which should override files, but IConfiguration treats the
        // two spellings as unrelated keys.
        IEnumerable<IConfigurationSection> children = configuration.GetChildren()
            .OrderByDescending(child => child.Key.Contains('_', StringComparison.Ordinal));
        string path = SecretRedactor.RedactKeyPath(section?.Path ?? "");
        string? text = section?.Value;
        return new SettingNode(section?.Key ?? "", path, string.IsNullOrWhiteSpace(text) ? null : text)
        {
            Children = [.. children.Select(FromConfiguration)],
            IsMerged = true,
        };
    }

    /// <summary>Parses a JSON object into a tree. Comments and trailing commas are allowed.</summary>
    /// <param name="json">The JSON text.</param>
    /// <param name="getSubject">Returns the <see cref="Subject"/> for the path of a key.</param>
    public static Parsed<SettingNode> FromJson(string json, Func<string[], string> getSubject)
    {
        try
        {
            using var document = JsonDocument.Parse(
                json, new() { CommentHandling = JsonCommentHandling.Skip, AllowTrailingCommas = true });
            return document.RootElement.ValueKind is JsonValueKind.Object
                ? Parsed<SettingNode>.Valid(Convert([], document.RootElement))
                : Parsed<SettingNode>.Invalid("is not a JSON object of settings");
        }
        catch (JsonException exception)
        {
            return Parsed<SettingNode>.Invalid($"is not valid JSON: the error is in line {exception.LineNumber + 1}");
        }
        catch (InvalidOperationException)
        {
            return Parsed<SettingNode>.Invalid("contains an unpaired surrogate escape such as \\ud83d");
        }

        SettingNode Convert(string[] path, JsonElement element)
        {
            var node = new SettingNode(path.LastOrDefault(""), getSubject(path));
            if (element.ValueKind is JsonValueKind.Object)
            {
                node.Children.AddRange(
                    element.EnumerateObject().Select(key => Convert([.. path, key.Name], key.Value)));
            }
            else if (element.ValueKind is JsonValueKind.Array)
            {
                node.Children.AddRange(element.EnumerateArray().Select((item, i) => Convert([.. path, $"{i}"], item)));
            }
            else if (element.ToString().Trim() is { Length: > 0 } text)
            {
                node.Value = text;
            }

            node.IsEmptyText = element.ValueKind is JsonValueKind.String && node.Value is null;
            return node;
        }
    }

    /// <summary>
    /// Returns the nested settings that match a colon-separated key path, such as <c>Etcd:Endpoints</c>. Settings that
    /// are not set are skipped.
    /// </summary>
    public IEnumerable<SettingNode> FindAll(string path)
    {
        string[] keys = path.Split(':', 2);
        IEnumerable<SettingNode> matches = Children.Where(child => child.IsSet && KeysEqual(child.Key, keys[0]));
        return keys.Length == 1 ? matches : matches.SelectMany(child => child.FindAll(keys[1]));
    }

    /// <summary>Returns an error for each child whose key is unknown or occurs more than once.</summary>
    /// <param name="knownKeys">The valid keys.</param>
    /// <param name="getHint">Returns the suggested fix for an unknown key.</param>
    public IEnumerable<string> ValidateKeys(IEnumerable<string> knownKeys, Func<string, string> getHint)
    {
        foreach (IGrouping<string, SettingNode> nodes in Children.GroupBy(child => Normalize(child.Key)))
        {
            SettingNode last = nodes.Last();
            if (!knownKeys.Any(known => KeysEqual(known, last.Key)))
            {
                yield return $"{last.Subject} is not a setting; {getHint(last.Key)}";
            }
            else if (!IsMerged && nodes.Count(node => node.IsSet) > 1)
            {
                SettingNode? single = nodes.FirstOrDefault(node => node.Value is not null);
                SettingNode? nested = nodes.FirstOrDefault(node => node.Children.Count > 0);
                yield return single is null || nested is null
                    ? $"{last.Subject} is given more than once."
                    : $"{nested.Subject} cannot be combined with {single.Subject}; use either a single value or nested "
                        + "keys.";
            }
        }
    }

    private static string Normalize(string key) => string.Concat(key.Split('-', '_')).ToUpperInvariant();
}
