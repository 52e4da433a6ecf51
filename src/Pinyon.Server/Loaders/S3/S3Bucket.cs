using System.Text.RegularExpressions;
using Amazon;

namespace Pinyon.Server.Loaders.S3;

/// <summary>A bucket in Amazon S3, or in a store with the same API.</summary>
/// <param name="Name">The bucket's name.</param>
/// <param name="Region">The region for which requests are signed.</param>
/// <param name="Endpoint">The URL of the store, without a final slash, or null for that of AWS.</param>
internal sealed partial record S3Bucket(string Name, string Region, string? Endpoint)
{
    /// <summary>The bucket's URL, without a final slash.</summary>
    public string Url
    {
        get
        {
            if (Endpoint is not null) return $"{Endpoint}/{Name}";

            // AWS's wildcard certificate covers only one label, so a name with dots must be in the path.
            string host = $"s3.{Region}.{RegionEndpoint.GetBySystemName(Region).PartitionDnsSuffix}";
            return IsLabel(Name) ? $"https://{Name}.{host}" : $"https://{host}/{Name}";
        }
    }

    /// <summary>Returns whether a text is one lowercase label of a host name, as every region is.</summary>
    public static bool IsLabel(string text) => Label().IsMatch(text);

    /// <summary>Returns the text of the <see cref="OriginUrlTemplate"/> for a path like <c>/a/{key}</c>.</summary>
    /// <remarks>
    /// A signature covers the path with its slashes unencoded and every other reserved character encoded. The path is
    /// sent in that form, because S3 would read a plus sign as a space.
    /// </remarks>
    public string GetTemplate(string path) => Url + PlaceholderOrReserved().Replace(
        path, match => match.Groups["name"] is { Success: true } name ? $"{{+{name}}}" : $"%{(int)match.Value[0]:X2}");

    [GeneratedRegex(@"^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?\z", RegexOptions.None, 1000)]
    private static partial Regex Label();

    [GeneratedRegex(@"\{\+?(?<name>\w+)\}|[!$&'()*+,;=:@\[\]]", RegexOptions.None, 1000)]
    private static partial Regex PlaceholderOrReserved();
}
