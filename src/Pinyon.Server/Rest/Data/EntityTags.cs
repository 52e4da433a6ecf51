using System.Globalization;
using Microsoft.Net.Http.Headers;

namespace Pinyon.Server.Rest.Data;

/// <summary>Converts between entry versions and HTTP entity tags. Version 7 has the strong tag <c>"7"</c>.</summary>
internal static class EntityTags
{
    private const int MaxLength = 22;

    /// <summary>Sets the <c>ETag</c> header, unless <paramref name="version"/> is 0, which means no entry.</summary>
    public static void Write(HttpResponse response, ulong version)
    {
        if (version != 0) response.Headers.ETag = Format(version);
    }

    /// <summary>Returns the version that a strong or weak tag denotes, or null if no entry can have the tag.</summary>
    public static ulong? GetVersion(EntityTagHeaderValue tag)
    {
        ReadOnlySpan<char> digits = tag.Tag.AsSpan().Trim('"');
        bool isNumber = ulong.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out ulong version);
        return isNumber && digits[0] != '0' ? version : null;
    }

    /// <summary>Returns the version that a tag matches in a strong comparison, or null if it matches none.</summary>
    public static ulong? GetStrongVersion(EntityTagHeaderValue tag) => tag.IsWeak ? null : GetVersion(tag);

    public static bool IsWildcard(EntityTagHeaderValue tag) => tag.Tag == "*";

    private static string Format(ulong version) =>
        string.Create(CultureInfo.InvariantCulture, stackalloc char[MaxLength], $"\"{version}\"");
}
