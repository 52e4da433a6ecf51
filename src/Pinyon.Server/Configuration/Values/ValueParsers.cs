using System.Collections.Immutable;
using System.Globalization;
using System.Net;

namespace Pinyon.Server.Configuration.Values;

/// <summary>Parsers of the values of settings, which name the form that they expect when they refuse a text.</summary>
internal static class ValueParsers
{
    public delegate bool TryParser<T>(string text, out T value);

    public static Func<string, Parsed<int>> WholeNumber { get; } = Taking<int>(
        "a whole number",
        (string text, out int value) => int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out value));

    public static Func<string, Parsed<int>> Percent { get; } = Taking<int>(
        "a whole percentage such as 37",
        (string text, out int value) => int.TryParse(
            text.EndsWith('%') ? text[..^1] : text, NumberStyles.None, CultureInfo.InvariantCulture, out value));

    public static Func<string, Parsed<double>> Number { get; } = Taking<double>(
        "a number such as 0.5",
        (string text, out double value) =>
            double.TryParse(text, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out value));

    public static Func<string, Parsed<long>> Size { get; } = Taking<long>(Quantity.SizeForm, Quantity.TryParseSize);

    public static Func<string, Parsed<TimeSpan>> Duration { get; } =
        Taking<TimeSpan>(Quantity.DurationForm, Quantity.TryParseDuration);

    /// <summary>The name of a file, which need not exist.</summary>
    public static Func<string, Parsed<string>> FileName { get; } = text =>
        text.Length == 0 ? Parsed<string>.Bad("takes the name of a file, and was given nothing")
        : text.Contains('\0') ? Parsed<string>.Bad("takes the name of a file, which never contains U+0000")
        : Parsed<string>.Good(text);

    public static Func<string, Parsed<string>> ClusterName { get; } = Taking<string>(
        "1 to 64 characters without a slash",
        (string text, out string value) => (value = text).Length is > 0 and <= 64
            && !string.IsNullOrWhiteSpace(text) && !text.Contains('/', StringComparison.Ordinal));

    public static Func<string, Parsed<IPAddress>> Address { get; } = Taking<IPAddress>(
        "an IP address such as 127.0.0.1",
        (string text, out IPAddress value) =>
            (value = (BindAddress.AddressOf(text) ?? BindAddress.AddressOf($"[{text}]"))!) is not null);

    /// <summary>A prefix of HTTP paths, which is returned without its first slash and with its last one.</summary>
    public static Func<string, Parsed<string>> BasePath { get; } = Taking<string>(
        "a path of letters, digits and -._~ such as /cache",
        (string text, out string value) => (value = $"{text.Trim('/')}/").Length > 1
            && text.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '/' or '-' or '.' or '_' or '~'));

    public static Func<string, Parsed<bool>> Switch { get; } = Taking<bool>("on or off", TryParseSwitch);

    /// <summary>Reads addresses that are separated by commas, and reports each that is none.</summary>
    public static Parsed<ImmutableArray<HostPort>> Addresses(string text)
    {
        string[] entries = text.Split(',', StringSplitOptions.TrimEntries);
        return new Parsed<ImmutableArray<HostPort>>(
            [.. entries.Select(entry => HostPort.TryParse(entry, out HostPort address) ? address : default)],
            [.. entries.Where(entry => !HostPort.TryParse(entry, out _))
                .Select(entry => $"takes addresses of the form HOST:PORT, not '{entry}'")]);
    }

    /// <summary>Reads addresses of HTTP servers that are separated by commas, <c>http://</c> or not.</summary>
    public static Parsed<ImmutableArray<Uri>> Urls(string text)
    {
        List<string> problems = [];
        List<Uri> urls = [];
        foreach (string entry in text.Split(',', StringSplitOptions.TrimEntries))
        {
            string url = entry.Contains("://", StringComparison.Ordinal) ? entry : $"http://{entry}";
            if (Uri.TryCreate(url, UriKind.Absolute, out Uri? uri) && uri.Scheme is "http" or "https")
            {
                urls.Add(uri);
            }
            else
            {
                problems.Add($"takes addresses such as http://10.0.0.5:2379, not '{entry}'");
            }
        }

        return new Parsed<ImmutableArray<Uri>>([.. urls], [.. problems]);
    }

    /// <summary>Accepts what the parser accepts.</summary>
    /// <param name="form">What it accepts, as it is named in the refusal of anything else.</param>
    /// <param name="parser">Reads a value.</param>
    public static Func<string, Parsed<T>> Taking<T>(string form, TryParser<T> parser) => text =>
        parser(text, out T value) ? Parsed<T>.Good(value)
        : Parsed<T>.Bad(text.Length == 0 ? $"takes {form}, and was given nothing" : $"takes {form}, not '{text}'");

    /// <summary>Accepts one of some lower-case names, in any case.</summary>
    public static Func<string, Parsed<T>> OneOf<T>(IEnumerable<string> names, TryParser<T> parser) =>
        Taking($"one of {string.Join(", ", names)}", (string text, out T value) =>
            parser(text.ToLowerInvariant(), out value));

    /// <summary>Accepts the names of an enumeration, in any case.</summary>
    public static Func<string, Parsed<T>> OneOf<T>()
        where T : struct, Enum
    {
        var values = Enum.GetValues<T>().ToDictionary(
            value => value.ToString().ToLowerInvariant(), StringComparer.Ordinal);
        return OneOf<T>(values.Keys, values.TryGetValue);
    }

    private static bool TryParseSwitch(string text, out bool isOn)
    {
        string word = text.ToLowerInvariant();
        isOn = word is "on" or "true";
        return isOn || word is "off" or "false";
    }
}
