using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using Pinyon.Store.Eviction;

namespace Pinyon.AspNetCore.Configuration;

/// <summary>Parsers for the values of settings. Each error message describes the expected format.</summary>
internal static class ValueParsers
{
    public const string LifetimeForm = $"{Quantity.DurationForm}, or none for no limit";

    public const string EndpointForm =
        "[ADDR:]PORT with an IP address and a port from 1 to 65535, such as 8080, 0.0.0.0:8080 or [::1]:8080";

    public static Parsed<string> AnyText(string text) => Check(text, text.Length > 0, text, "a text");

    public static Parsed<int> WholeNumber(string text) =>
        Check(text, int.TryParse(text, NumberStyles.None, null, out int value), value, "a whole number");

    public static Parsed<int> Percent(string text) =>
        Check(text, int.TryParse(text.TrimEnd('%'), NumberStyles.None, null, out int value), value, "a percentage");

    public static Parsed<double> Number(string text)
    {
        const NumberStyles Styles = NumberStyles.AllowDecimalPoint | NumberStyles.AllowExponent;
        bool isValid = double.TryParse(text, Styles, CultureInfo.InvariantCulture, out double value);
        return Check(text, isValid && double.IsFinite(value), value, "a number such as 0.5");
    }

    public static Parsed<long> Size(string text) =>
        Check(text, Quantity.TryParseSize(text, out long bytes), bytes, Quantity.SizeForm);

    public static Parsed<TimeSpan> Duration(string text) =>
        Check(text, Quantity.TryParseDuration(text, out TimeSpan duration), duration, Quantity.DurationForm);

    /// <summary>Parses a positive duration, or <c>none</c> for <see cref="Timeout.InfiniteTimeSpan"/>.</summary>
    public static Parsed<TimeSpan> Lifetime(string text)
    {
        bool isUnlimited = "none".Equals(text.Trim(), StringComparison.OrdinalIgnoreCase);
        if (isUnlimited) return Parsed<TimeSpan>.Valid(Timeout.InfiniteTimeSpan);

        bool isValid = Quantity.TryParseDuration(text, out TimeSpan duration) && duration > TimeSpan.Zero;
        return Check(text, isValid, duration, LifetimeForm);
    }

    public static Parsed<bool> Switch(string text) => text.ToLowerInvariant() switch
    {
        "on" or "true" or "yes" or "1" => Parsed<bool>.Valid(true),
        var word => Check(text, word is "off" or "false" or "no" or "0", false, "on, off, true or false"),
    };

    public static Parsed<EvictionPolicyKind> EvictionPolicy(string text)
    {
        bool isKnown = EvictionPolicies.TryParse(text.ToLowerInvariant(), out EvictionPolicyKind kind);
        return Check(text, isKnown, kind, $"one of {string.Join(", ", EvictionPolicies.Names)}");
    }

    /// <summary>Parses the name of an enum value, ignoring case. Numbers are rejected.</summary>
    public static Parsed<T> EnumName<T>(string text)
        where T : struct, Enum
    {
        foreach (T value in Enum.GetValues<T>())
        {
            if ($"{value}".Equals(text.Replace("-", ""), StringComparison.OrdinalIgnoreCase)) return new(value, []);
        }

        string[] names = [.. Enum.GetNames<T>().Select(JsonNamingPolicy.KebabCaseLower.ConvertName)];
        return new(default, OneOf(text, names).Errors);
    }

    public static Parsed<string> FileName(string text)
    {
        if (text.Contains('\0')) return Parsed<string>.Invalid("takes a file name, which cannot contain U+0000");
        return SecretRedactor.IsFileContent(text)
            ? Parsed<string>.Invalid("takes the name of a file, not its contents or a URL")
            : Check(text, text.Length > 0, text, "a file name");
    }

    /// <summary>
    /// Parses <c>HOST:PORT</c>. An IPv4 address may have brackets too, so that a template such as
    /// <c>[$(POD_IP)]:7946</c> works with both IP versions.
    /// </summary>
    public static Parsed<HostPort> Address(string text)
    {
        string plain = text.Split("]:") is [['[', .. var host], var port] && IsIPv4(host) ? $"{host}:{port}" : text;
        bool isValid = HostPort.TryParse(plain, out HostPort value);
        return Check(text, isValid, value, "HOST:PORT, such as cache1:7946 or [::1]:7946");

        static bool IsIPv4(string host) => Uri.CheckHostName(host) is UriHostNameType.IPv4;
    }

    /// <summary>Parses an endpoint to listen on, <c>[ADDR:]PORT</c>. A bare port means 127.0.0.1.</summary>
    /// <remarks>
    /// <c>:PORT</c> means 0.0.0.0, as it does for Go programs. Host names are rejected, because a name may resolve
    /// differently after a restart.
    /// </remarks>
    public static Parsed<IPEndPoint> Endpoint(string text)
    {
        Parsed<IPEndPoint> endpoint = EndpointWithAnyPort(text);
        return Check(text, endpoint is { IsValid: true, Value.Port: > 0 }, endpoint.Value, EndpointForm);
    }

    /// <summary>Parses an <see cref="Endpoint"/> whose port may also be 0, which selects a free port.</summary>
    public static Parsed<IPEndPoint> EndpointWithAnyPort(string text)
    {
        int colon = text.LastIndexOf(':');
        IPAddress? address = colon switch
        {
            < 0 => IPAddress.Loopback,
            0 => IPAddress.Any,
            _ => MemberAddresses.ParseIPAddress(text[..colon]),
        };

        // [::] stands for all addresses of both IP versions, so it must work on a kernel without IPv6 too.
        if (IPAddress.IPv6Any.Equals(address) && !Socket.OSSupportsIPv6) address = IPAddress.Any;
        bool hasPort = ushort.TryParse(text.AsSpan(colon + 1), NumberStyles.None, null, out ushort port);
        IPEndPoint? endpoint = hasPort && address is not null ? new IPEndPoint(address, port) : null;
        return Check(text, endpoint is not null, endpoint!, EndpointForm);
    }

    /// <summary>Parses the URL of an HTTP or HTTPS server. The scheme defaults to <c>http://</c>.</summary>
    public static Parsed<Uri> ServerUrl(string text)
    {
        string absolute = text.Contains("://", StringComparison.Ordinal) ? text : $"http://{text}";
        bool isValid = Uri.TryCreate(absolute, UriKind.Absolute, out Uri? url) && IsServerUrl(url);
        string restriction = text.AsSpan().ContainsAny('@', '?') ? " without a user, password or query" : "";
        return Check(text, isValid, url!, $"addresses such as http://10.0.0.5:2379{restriction}");
    }

    /// <summary>
    /// Returns true for an HTTP or HTTPS URL that has only a host and a port. Such a URL has no credentials, and is
    /// safe to log.
    /// </summary>
    public static bool IsServerUrl(Uri url) =>
        url is { IsAbsoluteUri: true, Scheme: "http" or "https", UserInfo: "", PathAndQuery: "/", Fragment: "" };

    /// <summary>
    /// Parses a member list of comma-separated <c>NAME=HOST:PORT</c> entries, each optionally followed by
    /// <c>@ZONE</c>. Duplicate names, duplicate addresses and wildcard addresses are errors.
    /// </summary>
    /// <param name="text">The list.</param>
    /// <param name="isName">Returns true for a valid member name.</param>
    /// <param name="nameForm">Describes valid member names in error messages.</param>
    public static Parsed<ImmutableArray<Member>> MemberList(string text, Func<string, bool> isName, string nameForm)
    {
        Parsed<ImmutableArray<Member>> members = ListOf(text, entry => MemberEntry(entry, isName, nameForm));
        return members with { Errors = members.Errors.AddRange(MemberAddresses.FindConflicts(members.Value)) };
    }

    private static Parsed<Member> MemberEntry(string entry, Func<string, bool> isName, string nameForm)
    {
        if (entry.Split('=', StringSplitOptions.TrimEntries) is not [var name, var location]
            || !HostPort.TryParse(location.Split('@')[0], out _))
        {
            return Parsed<Member>.Invalid(
                $"takes entries of the form NAME=HOST:PORT, not '{SecretRedactor.RedactMember(entry)}'");
        }

        if (!isName(name))
        {
            return Parsed<Member>.Invalid($"takes for each member {nameForm}, not '{SecretRedactor.Redact(name)}'");
        }

        Member? member = null;
        string? error = MemberAddresses.ReadMember(name, location, parsed => member = parsed);
        return error is null ? Parsed<Member>.Valid(member!) : Parsed<Member>.Invalid($"cannot be used: {error}");
    }

    /// <summary>Parses a comma-separated list, and collects the errors of all items.</summary>
    public static Parsed<ImmutableArray<T>> ListOf<T>(string text, Func<string, Parsed<T>> parseItem)
    {
        Parsed<T>[] items = [.. text.Split(',', StringSplitOptions.TrimEntries).Select(parseItem)];
        ImmutableArray<string> errors = [.. items.SelectMany(item => item.Errors)];

        // If the list may contain a password with a comma, report the errors of the whole text instead. The items would
        // be fragments of the password, which cannot be recognized and redacted.
        bool mayQuoteFragment = !errors.IsEmpty && SecretRedactor.MayHaveCommaInCredentials(text);
        if (mayQuoteFragment && parseItem(text) is { IsValid: false } whole) errors = whole.Errors;
        return new([.. items.Where(item => item.IsValid).Select(item => item.Value)], errors);
    }

    /// <summary>Parses one of the given lower-case <paramref name="names"/>, ignoring case.</summary>
    public static Parsed<string> OneOf(string text, params string[] names)
    {
        string name = text.ToLowerInvariant();
        return Check(text, names.Contains(name), name, $"one of {string.Join(", ", names)}");
    }

    /// <summary>
    /// Parses <paramref name="text"/>, and returns an error if the value is outside the optional bounds
    /// <paramref name="min"/> and <paramref name="max"/>. The bounds are parsed with the same parser as the text.
    /// </summary>
    public static Parsed<T> InRange<T>(string text, Func<string, Parsed<T>> parse, string? min, string? max)
    {
        Parsed<T> parsed = parse(text);
        if (!parsed.IsValid || min is null) return parsed;
        bool isTooLow = Comparer<T>.Default.Compare(parsed.Value, parse(min).Value) < 0;
        bool isTooHigh = max is not null && Comparer<T>.Default.Compare(parsed.Value, parse(max).Value) > 0;
        string range = max is null ? $"{min} or more" : $"from {min} to {max}";
        return isTooLow || isTooHigh ? Parsed<T>.Invalid($"must be {range}, not {text}") : parsed;
    }

    /// <summary>
    /// Returns <paramref name="value"/> if <paramref name="isValid"/> is true. Otherwise returns an error that quotes
    /// <paramref name="text"/>, without any credentials, and describes the expected <paramref name="form"/>.
    /// </summary>
    public static Parsed<T> Check<T>(string text, bool isValid, T value, string form)
    {
        if (isValid) return Parsed<T>.Valid(value);
        return Parsed<T>.Invalid(
            text.Length == 0 ? $"takes {form}, but is empty" : $"takes {form}, not '{SecretRedactor.Redact(text)}'");
    }
}
