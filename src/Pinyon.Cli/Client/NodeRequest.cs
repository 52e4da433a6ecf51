namespace Pinyon.Cli.Client;

/// <summary>A request to the REST API. Unlike an <see cref="HttpRequestMessage"/>, it can be sent repeatedly.</summary>
/// <param name="Method">The HTTP method.</param>
/// <param name="Path">The escaped path and query, beginning with a slash.</param>
internal sealed record NodeRequest(HttpMethod Method, string Path)
{
    public RequestBody? Body { get; init; }

    /// <summary>The media type of <see cref="Body"/>, or null to send none.</summary>
    public string? ContentType { get; init; }

    /// <summary>Whether the request applies only if the key has no entry.</summary>
    public bool IfAbsent { get; init; }

    /// <summary>The version that the key's entry must have, or null.</summary>
    public string? IfVersion { get; init; }

    /// <summary>Whether the node may take any time to respond. Connecting still has a timeout.</summary>
    public bool HasNoTimeout { get; init; }
}
