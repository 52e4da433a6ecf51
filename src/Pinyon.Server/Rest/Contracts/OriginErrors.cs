namespace Pinyon.Server.Rest.Contracts;

/// <summary>The sentence with which the detail of the error <c>load_failed</c> names a web server's status.</summary>
internal static class OriginErrors
{
    private const string Prefix = "The origin responded with ";

    public static string Describe(int status, string reasonPhrase) => $"{Prefix}{$"{status} {reasonPhrase}".Trim()}.";

    /// <summary>Returns whether the detail of an error says that the origin has asked for fewer requests.</summary>
    public static bool IsOverload(string detail) =>
        detail.Contains($"{Prefix}429", StringComparison.Ordinal)
        || detail.Contains($"{Prefix}503", StringComparison.Ordinal);
}
