using System.Diagnostics.CodeAnalysis;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Configuration;

/// <summary>
/// Loads the server's configuration sources, and looks up settings in them by the name of their command-line flag.
/// </summary>
/// <remarks>
/// In order of priority, the sources are the command line, the environment, the <c>--config</c> file, the section
/// <c>Pinyon</c> of appsettings.json, and the defaults. Only the highest-priority value of a setting is parsed, but an
/// unknown key is an error in every source.
/// </remarks>
internal sealed class SettingSources
{
    public const string DefaultFile = "appsettings.json";
    private const string TokensKey = "Tokens";

    /// <summary>The prefixes of variables. As in .NET, a colon and two underscores both separate keys.</summary>
    private static readonly string[] VariablePrefixes = [Setting.VariablePrefix, "PINYON:"];

    /// <summary>The endings that people add to the name of a setting whose value is a file.</summary>
    private static readonly string[] FileSuffixes = ["FILE", "PATH"];

    private readonly List<SettingNode> _explicit = [];
    private readonly List<string> _files = [];
    private readonly SettingNode _variables;
    private readonly SettingNode _implied = new("", "");
    private readonly SettingNode _defaults = new("", "");
    private readonly List<string> _errors;

    public SettingSources(ILookup<string, string?> flags, ConfigurationInput input, List<string> errors)
    {
        _errors = errors;
        _explicit.Add(LoadFlags(flags));
        _explicit.Add(_variables = LoadEnvironment(input.Environment));
        Reader = new SettingReader([.. _explicit], errors);
        if (TryRead("--config", ValueParsers.FileName, out string file))
        {
            LoadFile(Path.Combine(input.Directory, file), file, $"{Describe("--config")} names {file}, which", []);
        }

        string defaultPath = Path.Combine(input.Directory, DefaultFile);
        if (File.Exists(defaultPath)) LoadFile(defaultPath, DefaultFile, $"The file {DefaultFile}", ["Pinyon"]);
        RejectEmptyTokens();
        foreach (Setting setting in Settings.All) SetDefault(setting.Flag, setting.Default, "default");
        Reader = new SettingReader([.. _explicit, _implied, _defaults], errors) { GetRange = GetRange };
    }

    /// <summary>
    /// The reader for looking up settings by configuration key instead of by flag, across all configuration sources.
    /// </summary>
    public SettingReader Reader { get; }

    /// <summary>The full paths of the JSON files from which settings were read.</summary>
    public IReadOnlyList<string> Files => _files;

    /// <summary>
    /// Whether clients need tokens, while members have neither credentials nor permission to connect without them.
    /// </summary>
    public bool HasTokensWithoutPeerSecurity => IsGiven("--tokens")
        && !IsGiven("--peer-secret", "--peer-secret-file", "--peer-cert")
        && !Read("--insecure-peers", ValueParsers.Switch);

    /// <summary>Returns true if the user has set any of the flags in any source, even to an invalid value.</summary>
    public bool IsGiven(params string[] flags) => _explicit.Exists(source => HasAny(source, flags));

    /// <summary>
    /// Returns the setting for a flag from the highest-priority configuration source that sets it, or null if it has no
    /// value and no default.
    /// </summary>
    public SettingNode? Find(string flag) => Reader.Find(Settings.Get(flag).Key);

    /// <summary>Returns a text that changes whenever the value that the user has given a setting changes.</summary>
    public string GetGivenText(Setting setting) => IsGiven(setting.Flag) ? Flatten(Find(setting.Flag)!) : "";

    /// <summary>Returns the unparsed content of a setting, including its nested keys.</summary>
    public static string Flatten(SettingNode node) =>
        node.Value ?? $"{{{string.Join('\n', node.Children.Select(child => $"{child.Key}={Flatten(child)}"))}}}";

    /// <summary>Returns a flag and the source of its value, for the start of an error message.</summary>
    public string Describe(string flag) => Find(flag)?.Subject ?? flag;

    /// <summary>Parses a flag's value and checks its range. Returns false if it is not set or is invalid.</summary>
    public bool TryRead<T>(string flag, Func<string, Parsed<T>> parse, out T value) =>
        Reader.TryRead(Settings.Get(flag).Key, parse, out value!);

    /// <summary>Returns a flag's value, or <paramref name="fallback"/> if it is not set or is invalid.</summary>
    [return: NotNullIfNotNull(nameof(fallback))]
    public T? Read<T>(string flag, Func<string, Parsed<T>> parse, T? fallback = default) =>
        TryRead(flag, parse, out T value) ? value : fallback;

    /// <summary>Sets the default of a flag, unless <paramref name="text"/> is null or empty.</summary>
    public void SetDefault(string flag, string? text, string origin)
    {
        if (!string.IsNullOrEmpty(text)) Add(_defaults, Settings.Get(flag).Key, $"{flag} ({origin})", text);
    }

    /// <summary>
    /// Sets <paramref name="flag"/> to a value that was translated from another cache server's flags, the
    /// <paramref name="causes"/>. The value is added to the highest-priority configuration source that sets one of the
    /// causes. If no source does, the value overrides only the default.
    /// </summary>
    /// <returns>
    /// False, without a change, if the user has set <paramref name="flag"/> itself with at least that priority.
    /// </returns>
    public bool TryImply(string flag, string text, string origin, string[] causes)
    {
        SettingNode source = _explicit.Find(source => HasAny(source, [flag, .. causes])) ?? _implied;
        if (HasAny(source, [flag])) return false;
        Add(source, Settings.Get(flag).Key, $"{flag} ({origin})", text);
        return true;
    }

    /// <summary>
    /// Reports each group that would be created beside the one that it is meant to change, because its name differs
    /// only in case, hyphens or underscores from a built-in group, or from a group of a lower-priority source.
    /// </summary>
    public void RejectMisspelledGroups(IReadOnlyList<string> builtIn)
    {
        // A source that gives the groups as a single string replaces all lower-priority sources.
        List<SettingNode> sources = [.. Reader.FindAll("Groups").TakeWhile(node => !node.IsInvalid)];
        int lowest = sources.FindIndex(node => node.Value is not null);
        List<string> known = [];
        foreach (SettingNode source in sources.Take(lowest < 0 ? sources.Count : lowest + 1).Reverse())
        {
            SettingNode[] groups =
                source.Value is { } list ? GroupListParser.Parse(list, source.Subject).Value : [.. source.Children];

            // Separate variables have no order. Of several spellings, the one with the most lower case counts as right.
            bool areVariables = source.Value is null && _variables.Children.Contains(source);
            List<string> accepted = [];
            foreach (SettingNode group in groups.OrderByDescending(each => each.Key, StringComparer.Ordinal))
            {
                string right = FindSpelling(builtIn, group.Key) ?? FindSpelling(known, group.Key) ?? group.Key;
                if (right == group.Key) (areVariables ? known : accepted).Add(right);
                else if (!group.IsInvalid) Reader.Reject(group, $"must spell the group '{right}', not '{group.Key}'");
            }

            known.AddRange(accepted);
        }

        static string? FindSpelling(IReadOnlyList<string> names, string name) =>
            names.Contains(name) ? name : names.FirstOrDefault(each => SettingNode.KeysEqual(each, name));
    }

    private SettingNode LoadFlags(ILookup<string, string?> flags)
    {
        var source = new SettingNode("", "");
        foreach (Setting setting in Settings.All.Where(setting => flags.Contains(setting.Flag)))
        {
            string?[] values = [.. flags[setting.Flag]];
            SettingNode node = Add(source, setting.Key, setting.Flag, values[0]);
            node.IsInvalid = values.Length > 1 || node.Value is null;
            string usage = setting.Usage.EndsWith('.') ? setting.Usage : $"{setting.Usage}.";
            if (values.Length > 1) _errors.Add($"{setting.Flag} is given more than once.");
            else if (node.Value is null) _errors.Add($"{setting.Flag} needs a value: {usage}");
        }

        return source;
    }

    private SettingNode LoadEnvironment(IReadOnlyDictionary<string, string> environment)
    {
        var source = new SettingNode("", "");
        foreach ((string name, string value) in environment.OrderBy(pair => pair.Key, StringComparer.Ordinal))
        {
            // An env file can leave spaces around a name, and a byte order mark before its first one.
            string variable = name.TrimStart('\uFEFF').Trim();
            string text = value.Trim();
            string? prefix =
                Array.Find(VariablePrefixes, each => variable.StartsWith(each, StringComparison.OrdinalIgnoreCase));
            if (prefix is null)
            {
                RejectSingleUnderscore(variable, text);
                continue;
            }

            string key = variable[prefix.Length..].Replace("__", ":", StringComparison.Ordinal);
            if (CountsAsUnset(key, text)) continue;
            string origin = $"environment variable {SecretRedactor.RedactKeyPath(variable)}";
            string subject = FindSetting(key)?.Flag is { } flag ? $"{flag} ({origin})" : $"The {origin}";
            SettingNode node = Add(source, key, subject, text is "" ? null : text);

            // The quotes are refused instead of removed, because they may already be part of a cluster's name.
            node.IsInvalid = text is ['"', .., '"'] or ['\'', .., '\''];
            if (node.IsInvalid) _errors.Add($"{subject} has quotes around its value, as an env file can; remove them.");
        }

        ValidateKeys(source, setting => setting.Variable);
        return source;
    }

    /// <summary>
    /// Returns true for an empty variable, because Docker Compose and the Helm chart pass unset variables on as empty
    /// ones. An empty name of the token file is left to <see cref="RejectEmptyTokens"/>.
    /// </summary>
    private static bool CountsAsUnset(string key, string text) => text is "" && !SettingNode.KeysEqual(key, TokensKey);

    /// <summary>Reports a variable such as <c>PINYON_TOKENS</c>, which names a setting but would be ignored.</summary>
    private void RejectSingleUnderscore(string variable, string text)
    {
        const string Prefix = "PINYON_";
        if (!variable.StartsWith(Prefix, StringComparison.OrdinalIgnoreCase)) return;

        // For a service named pinyon or pinyon-api, Kubernetes defines PINYON_PORT or PINYON_API_PORT in this form.
        if (text.Split("://") is ["tcp" or "udp" or "sctp", _]) return;

        string name = variable[Prefix.Length..];
        IEnumerable<string> stems = FileSuffixes
            .Where(suffix => name.EndsWith(suffix, StringComparison.OrdinalIgnoreCase))
            .Select(suffix => name[..^suffix.Length]);
        string[] spellings = [name, name.Split("__")[0], .. stems];
        Setting? meant = spellings.SelectMany(each => Settings.All.Where(row => row.IsNamed(each))).FirstOrDefault();
        if (meant is null || CountsAsUnset(name, text)) return;
        _errors.Add($"The environment variable {SecretRedactor.RedactName(variable)} is not a setting, because it has "
            + $"one underscore after PINYON; did you mean {meant.Variable} ({meant.Flag})?");
    }

    /// <summary>Reports an empty name of the token file, with which the server would accept every client.</summary>
    private void RejectEmptyTokens()
    {
        if (IsGiven("--tokens")) return;
        _errors.AddRange(_explicit.SelectMany(source => source.Children)
            .Where(node => SettingNode.KeysEqual(node.Key, TokensKey))
            .Select(node => $"{node.Subject} is empty; name the token file, or remove the setting to accept every "
                + "client."));
    }

    /// <summary>Loads a JSON file, and adds its settings as a source.</summary>
    /// <param name="path">The full path of the file.</param>
    /// <param name="name">The file's name in errors about its keys.</param>
    /// <param name="subject">The start of an error message about the file as a whole.</param>
    /// <param name="section">The path of the section to read; empty for the top level.</param>
    private void LoadFile(string path, string name, string subject, string[] section)
    {
        _files.Add(path);
        Parsed<string> json = SmallFile.Decode(SmallFile.Read(path));
        Parsed<SettingNode> root =
            json.IsValid ? SettingNode.FromJson(json.Value, GetSubject) : new(null!, json.Errors);
        _errors.AddRange(root.Errors.Select(error => $"{subject} {error}."));
        if (!root.IsValid) return;

        // Editors use this key to find the file's JSON schema.
        root.Value.Children.RemoveAll(node => node.Key is "$schema");
        ExpandKeyPaths(root.Value);
        foreach (SettingNode source in section is [var key] ? root.Value.FindAll(key) : [root.Value])
        {
            ExpandKeyPaths(source);
            ValidateKeys(source, setting => setting.Key);
            _errors.AddRange(source.FindAll("Config").Select(node => $"{node.Subject} is not allowed in a file."));
            _explicit.Add(source);
        }

        string GetSubject(string[] keys)
        {
            string key = string.Join(':', keys.SelectMany(each => each.Split(':')).Skip(section.Length));
            return FindSetting(key)?.Flag is { } flag
                ? $"{flag} ({key} in {name})"
                : $"The key {SecretRedactor.RedactKeyPath(key)} in {name}";
        }
    }

    /// <summary>
    /// Reports unknown and duplicate top-level keys in one configuration source. The keys of nested sections are
    /// checked later, when those sections are read.
    /// </summary>
    private void ValidateKeys(SettingNode source, Func<Setting, string> spell) =>
        _errors.AddRange(source.ValidateKeys([.. Settings.All.Select(setting => setting.Key.Split(':')[0])], unknown =>
            FlagHints.Find(unknown) is { } flag
                ? $"did you mean {spell(Settings.Get(flag))} ({flag})?"
                : HelpText.Hint));

    /// <summary>Adds a value at a key path such as <c>Etcd:Endpoints</c>, and creates missing sections.</summary>
    private static SettingNode Add(SettingNode source, string path, string subject, string? value)
    {
        string[] keys = path.Split(':');
        SettingNode parent = source;
        foreach (string key in keys[..^1])
        {
            // Find or create the section for this key. Top-level keys ignore case, hyphens and underscores. Nested keys
            // must match exactly, because they can be the names of cache groups.
            bool isTopLevel = parent == source;
            SettingNode? section = parent.Children.Find(child => child.Value is null
                && (isTopLevel ? SettingNode.KeysEqual(child.Key, key) : child.Key == key));
            if (section is null) parent.Children.Add(section = new SettingNode(key, subject));
            parent = section;
        }

        parent.Children.Add(new SettingNode(keys[^1], subject, value));
        return parent.Children[^1];
    }

    /// <summary>Replaces keys such as <c>"Etcd:KeyFile"</c> with nested sections, as .NET's JSON reader does.</summary>
    private static void ExpandKeyPaths(SettingNode source)
    {
        foreach (SettingNode node in source.Children.FindAll(child => child.Key.Contains(':')))
        {
            source.Children.Remove(node);
            Add(source, node.Key, node.Subject, node.Value).Children.AddRange(node.Children);
        }
    }

    private static bool HasAny(SettingNode source, string[] flags) =>
        Array.Exists(flags, flag => source.FindAll(Settings.Get(flag).Key).Any());

    private static (string? Min, string? Max) GetRange(string key) =>
        FindSetting(key) is { } setting ? (setting.Min, setting.Max) : default;

    private static Setting? FindSetting(string key) =>
        Settings.All.FirstOrDefault(setting => SettingNode.KeysEqual(setting.Key, key));
}
