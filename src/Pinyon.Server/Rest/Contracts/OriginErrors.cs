namespace Pinyon.Server.Rest.Contracts;

/// <summary>The sentence with which the detail of the error <c>load_failed</c> names a web server's status.</summary>
internal static class OriginErrors
{
    /// <summary>The sentence that follows the status 403 if that is a rate limit.</summary>
    public const string RateLimit = "Its rate limit is exhausted";

    /// <summary>The sentence that follows any other status 403.</summary>
    public const string NotFoundHint = "If that means a missing key, as in S3, set not-found-statuses=403";

    private const string Prefix = "The origin responded with ";

    public static string Describe(int status, string reasonPhrase) => $"{Prefix}{$"{status} {reasonPhrase}".Trim()}.";

    /// <summary>Returns whether the detail of an error says that the origin has asked for fewer requests.</summary>
    public static bool IsOverload(string detail) =>
        detail.Contains($"{Prefix}429", StringComparison.Ordinal)
        || detail.Contains($"{Prefix}503", StringComparison.Ordinal)
        || detail.Contains(RateLimit, StringComparison.Ordinal);
}
