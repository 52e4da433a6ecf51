using System.Buffers.Text;

namespace Pinyon.Cli.Client;

/// <summary>Builds the paths of the REST API.</summary>
internal static class ApiPath
{
    public static string Group(string group) => $"/v1/groups/{Uri.EscapeDataString(group)}";

    /// <summary>Returns the path of a key's value, or of another <paramref name="resource"/> of the key.</summary>
    /// <remarks>The key is encoded as base64url, because servers and proxies alter paths such as "a/../b".</remarks>
    public static string Key(string group, ReadOnlySpan<byte> key, string resource = "keys") =>
        $"{Group(group)}/{resource}/{Base64Url.EncodeToString(key)}?keyEncoding=base64url";

    /// <summary>Appends a query parameter to a path, unless <paramref name="value"/> is null.</summary>
    public static string With(this string path, string name, string? value)
    {
        if (value is null) return path;
        char separator = path.Contains('?', StringComparison.Ordinal) ? '&' : '?';
        return $"{path}{separator}{name}={Uri.EscapeDataString(value)}";
    }

    /// <summary>Appends a query parameter to a path once for each value.</summary>
    public static string WithEach(this string path, string name, IEnumerable<string>? values) =>
        (values ?? []).Aggregate(path, (result, value) => result.With(name, value));
}
