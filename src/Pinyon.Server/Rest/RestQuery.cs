using System.Globalization;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Api;
using Pinyon.Server.Http.Requests;

namespace Pinyon.Server.Rest;

/// <summary>
/// The decoded query parameters of a REST request. Each getter returns null if the parameter is absent, and throws
/// <see cref="ApiException"/> if its value is malformed.
/// </summary>
internal readonly struct RestQuery
{
    private const string Subject = "The query string";

    private readonly List<KeyValuePair<string, string>>? _values;

    private RestQuery(List<KeyValuePair<string, string>> values) => _values = values;

    public bool IsEmpty => _values is null;

    /// <summary>Parses a query string, which may contain only the <paramref name="accepted"/> parameters.</summary>
    /// <exception cref="ApiException">A parameter is unknown, is repeated, or is not encoded correctly.</exception>
    public static RestQuery Parse(QueryString queryString, RestParameter[] accepted)
    {
        if (!queryString.HasValue) return default;

        Memory<byte> form = FormParser.GetQueryBytes(queryString);
        if (FormParser.CheckFieldCount(form.Span) is { } error) throw new ApiException(ApiError.TooLarge, error.Reason);

        List<KeyValuePair<string, string>> values = [];
        var query = new RestQuery(values);
        while (FormParser.TryReadField(ref form, out ReadOnlyMemory<byte>? nameBytes, out ReadOnlyMemory<byte>? value))
        {
            string name = PercentDecoder.ToText(nameBytes, Subject);
            RestParameter parameter = Find(accepted, name);
            if (!parameter.IsRepeatable && query.GetString(parameter) is not null)
            {
                throw ApiException.Invalid($"The query parameter '{name}' may occur only once.");
            }

            values.Add(new(name, PercentDecoder.ToText(value, Subject)));
        }

        return query;
    }

    public string? GetString(RestParameter parameter)
    {
        if (_values is null) return null;
        foreach ((string name, string value) in _values)
        {
            if (name == parameter.Name) return value;
        }

        return null;
    }

    /// <summary>Returns all values of a parameter that may be repeated.</summary>
    public string[]? GetStrings(RestParameter parameter) => GetString(parameter) is null
        ? null
        : [.. _values!.Where(pair => pair.Key == parameter.Name).Select(pair => pair.Value)];

    public bool? GetBoolean(RestParameter parameter)
    {
        if (GetString(parameter) is not { } text) return null;
        return ValueParsers.Switch(text.Trim()) is { IsValid: true, Value: var value }
            ? value
            : throw ApiException.Invalid($"{parameter.Name} is '{text}', but must be true or false.");
    }

    public long? GetInt64(RestParameter parameter)
    {
        if (GetString(parameter) is not { } text) return null;
        return long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long value)
            ? value
            : throw ApiException.Invalid($"{parameter.Name} is '{text}', but must be a whole number of up to 64 bits.");
    }

    public TimeSpan? GetDuration(RestParameter parameter) =>
        GetString(parameter) is { } text ? ApiArguments.Duration(parameter.Name, text) : null;

    private static RestParameter Find(RestParameter[] accepted, string name)
    {
        foreach (RestParameter parameter in accepted)
        {
            if (!parameter.IsHeader && parameter.Name == name) return parameter;
        }

        string[] names = [.. accepted.Where(parameter => !parameter.IsHeader).Select(parameter => parameter.Name)];
        string known = names.Length == 0 ? "none" : string.Join(", ", names);
        throw ApiException.Invalid($"The query parameter '{name}' is unknown. This operation takes {known}.");
    }
}
