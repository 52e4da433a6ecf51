using System.Text.RegularExpressions;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Loaders;

namespace Pinyon.Server.Configuration;

/// <summary>
/// A header of the requests to a group's origin. Its value may contain one <c>{file:PATH}</c> or <c>{env:NAME}</c>.
/// </summary>
internal sealed partial class ConfiguredHeader
{
    private const string InvalidValue = "has a line break, or another character that is not printable ASCII";

    private readonly string _name;

    // The text before and after the secret. Without a secret, the prefix is the whole value.
    private readonly string _prefix;
    private readonly string _suffix;

    /// <summary>The value as it is configured, with the name of a file or variable instead of the secret.</summary>
    private readonly string _template;

    private ConfiguredHeader(string name, string template, string prefix, Secret? secret, string suffix)
    {
        _name = name;
        _template = template;
        _prefix = prefix;
        _suffix = suffix;
        Secret = secret;
    }

    /// <summary>The part of the value that comes from a file or a variable, or null.</summary>
    public Secret? Secret { get; }

    /// <summary>Whether a signature for S3 would replace the header, or would not match it.</summary>
    public bool ConflictsWithSignature => _name.ToLowerInvariant() is "authorization" or "host";

    /// <summary>
    /// Reads a group's setting <c>Headers</c>: an object of names and values, or one or more texts of the form
    /// <c>NAME: VALUE</c>. For each name, the configuration source with the highest priority counts.
    /// </summary>
    public static ConfiguredHeader[] ReadAll(SettingReader reader, ConfigurationInput input)
    {
        List<ConfiguredHeader> all = [];
        foreach (SettingNode source in reader.FindAll("Headers").Where(node => !node.IsInvalid))
        {
            HashSet<string> names = new(StringComparer.OrdinalIgnoreCase);
            foreach (SettingNode node in source.Value is null ? source.Children : [source])
            {
                bool isLine = node == source || int.TryParse(node.Key, out _);
                string[] pair = isLine
                    ? (node.Value ?? "").Split(':', 2, StringSplitOptions.TrimEntries)
                    : [node.Key, node.Value ?? ""];
                if (!names.Add(pair[0])) reader.Reject(node, "repeats a header; separate its values with commas");
                if (all.Exists(each => each._name.Equals(pair[0], StringComparison.OrdinalIgnoreCase))) continue;

                Parsed<ConfiguredHeader> header = Parse(pair[0], pair.ElementAtOrDefault(1) ?? "", input);
                if (header.IsValid) all.Add(header.Value);
                else reader.Reject(node, header.Errors[0]);
            }
        }

        return [.. all];
    }

    /// <summary>Returns the header with the current text of its secret.</summary>
    public OriginHeader Resolve()
    {
        bool hasCredentialName = HttpLoaderOptions.CredentialName().IsMatch(_name);
        return new(_name, _prefix + Secret?.Text + _suffix, Secret is not null || hasCredentialName)
        {
            Identity = hasCredentialName ? null : $"{_name.ToLowerInvariant()}: {_template}",
        };
    }

    private static Parsed<ConfiguredHeader> Parse(string name, string value, ConfigurationInput input)
    {
        if (value.Length == 0) return Invalid("needs a name and a value, as in \"Authorization\": \"Bearer {file:a}\"");
        using var request = new HttpRequestMessage();
        if (!request.Headers.TryAddWithoutValidation(name, "")) return Invalid("is not a header of a GET request");
        if (ReservedName().IsMatch(name)) return Invalid("is a header that only the node may set");

        MatchCollection references = Reference().Matches(value);
        if (references is not [Match reference])
        {
            if (references.Count > 1) return Invalid("can name only one file or variable");
            if (MistakenReference().IsMatch(value)) return Invalid("must name a secret as {file:PATH} or {env:NAME}");
            return Create(name, value, value, secret: null, "");
        }

        string source = reference.Groups["source"].Value.Trim();
        Parsed<Secret> secret = reference.Groups["file"].Success
            ? Secret.FromFile(source, input, FindValueError)
            : Secret.FromVariable(source, input, FindValueError);
        string suffix = value[(reference.Index + reference.Length)..];
        return secret.IsValid
            ? Create(name, value, value[..reference.Index], secret.Value, suffix)
            : Invalid(secret.Errors[0]);
    }

    private static Parsed<ConfiguredHeader> Create(
        string name, string template, string prefix, Secret? secret, string suffix) =>
        FindValueError(prefix + suffix) is { } error
            ? Invalid(error)
            : Parsed<ConfiguredHeader>.Valid(new ConfiguredHeader(name, template, prefix, secret, suffix));

    private static string? FindValueError(string text) =>
        text.AsSpan().ContainsAnyExceptInRange(' ', '~') ? InvalidValue : null;

    private static Parsed<ConfiguredHeader> Invalid(string error) => Parsed<ConfiguredHeader>.Invalid(error);

    [GeneratedRegex(@"\$?\{(?:(?<file>file)|env):(?<source>[^{}]+)\}", RegexOptions.IgnoreCase, 1000)]
    private static partial Regex Reference();

    /// <summary>Matches the notations of other programs, such as <c>${NAME}</c>, and a part of the key.</summary>
    [GeneratedRegex(@"\{\+?\w[^{}""]*\}|\{(?:file|env):", RegexOptions.IgnoreCase, 1000)]
    private static partial Regex MistakenReference();

    /// <summary>Matches the headers that control the connection, or would make a response partial.</summary>
    [GeneratedRegex(
        "^(?:Accept-Encoding|Connection|Expect|If-.*|Keep-Alive|Proxy-.*|Range|TE|Trailer|Transfer-Encoding|Upgrade)$",
        RegexOptions.IgnoreCase,
        1000)]
    private static partial Regex ReservedName();
}
