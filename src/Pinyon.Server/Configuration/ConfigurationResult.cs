using System.Collections.Immutable;

namespace Pinyon.Server.Configuration;

/// <summary>
/// The result of reading the server's configuration, which determines what the process does next: print a text such as
/// the help, request a health URL, start a node, or print errors.
/// </summary>
internal sealed class ConfigurationResult
{
    /// <summary>The output of <c>--help</c> or a similar flag. The process prints it and exits with code 0.</summary>
    public string? Text { get; init; }

    /// <summary>
    /// A message that is printed to standard error along with <see cref="Text"/>, or null. It stays out of the file
    /// when standard output is redirected.
    /// </summary>
    public string? Note { get; init; }

    /// <summary>The URL that <c>--health</c> requests, or null without that flag.</summary>
    public Uri? Health { get; init; }

    /// <summary>The nodes that <c>--local-cluster</c> starts, or null without that flag.</summary>
    public LocalClusterPlan? LocalCluster { get; init; }

    /// <summary>The options with which to start the node.</summary>
    public ServerOptions? Options { get; init; }

    /// <summary>One sentence per configuration error. The process prints them and exits with code 2.</summary>
    public ImmutableArray<string> Errors { get; init; } = [];
}
