using System.Security.Cryptography.X509Certificates;
using System.Text.RegularExpressions;
using Pinyon.Server.Files;
using Pinyon.Server.Loaders.S3;

namespace Pinyon.Server.Loaders;

/// <summary>The settings of a group's HTTP loader.</summary>
/// <param name="Url">The URL template that maps a key to the URL of its value.</param>
/// <param name="MaxBytes">The maximum size of a response body in bytes, after decompression.</param>
internal sealed partial record HttpLoaderOptions(OriginUrlTemplate Url, long MaxBytes)
{
    /// <summary>The headers of every request to the origin. Another host gets none of them.</summary>
    public IReadOnlyList<OriginHeader> Headers { get; init; } = [];

    /// <summary>The CAs that are trusted instead of the system's, or null.</summary>
    public X509Certificate2Collection? Authorities { get; init; }

    public ResponseRules Rules { get; init; } = new();

    /// <summary>The values that are loaded in slices, or null if none is.</summary>
    public FileLimits? Files { get; init; }

    /// <summary>The bucket for which requests are signed, or null if the origin is not in S3.</summary>
    public S3Bucket? Bucket { get; init; }

    /// <summary>Whether a header is a credential, as the signature of S3 is.</summary>
    public bool HasCredentials => Bucket is not null || Headers.Any(header => header.IsCredential);

    public bool HasCredentialsInUrl => Url.FixedParameterNames.Any(name => CredentialName().IsMatch(name));

    /// <summary>Whether the origin may be reached through a proxy, which could read unencrypted credentials.</summary>
    public bool AllowsProxy => Url.UsesTls || !HasCredentials;

    /// <summary>Returns a handler that signs requests if the origin needs it, and then passes them on.</summary>
    public HttpMessageHandler AddSigner(HttpMessageHandler handler, TimeProvider time) =>
        Bucket is null ? handler : new S3Signer(Bucket, Url, handler, time);

    /// <summary>Matches the names of the headers and query parameters whose literal values are credentials.</summary>
    [GeneratedRegex("auth|cookie|key|password|secret|signature|token", RegexOptions.IgnoreCase, 1000)]
    public static partial Regex CredentialName();
}

/// <summary>A request header. This is not a record, because a record's <c>ToString</c> would print the value.</summary>
internal sealed class OriginHeader(string name, string value, bool isCredential)
{
    public string Name => name;

    public string Value => value;

    public bool IsCredential => isCredential;

    /// <summary>The header's part of <see cref="IOriginLoader.Identity"/>, which has no secret, or null.</summary>
    public string? Identity { get; init; }
}
