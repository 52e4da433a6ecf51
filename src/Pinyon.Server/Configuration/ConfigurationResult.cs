using System.Collections.Immutable;

namespace Pinyon.Server.Configuration;

/// <summary>The outcome of reading the configuration: text to print, a health URL, options, or errors.</summary>
internal sealed class ConfigurationResult
{
    /// <summary>The output of <c>--help</c> or a similar flag. The process prints it and exits with code 0.</summary>
    public string? Text { get; init; }

    /// <summary>An addition to <see cref="Text"/> for standard error, so that redirected output omits it.</summary>
    public string? Note { get; init; }

    /// <summary>The URL that <c>--health</c> requests, or null without that flag.</summary>
    public Uri? Health { get; init; }

    /// <summary>The options with which to start the node.</summary>
    public ServerOptions? Options { get; init; }

    /// <summary>One sentence per configuration error. The process prints them and exits with code 2.</summary>
    public ImmutableArray<string> Errors { get; init; } = [];
}
