using System.Collections.Immutable;

namespace Pinyon.Server.Configuration;

/// <summary>The result of reading the configuration: a text to print, options to run with, or faults.</summary>
/// <param name="Text">The answer to <c>--help</c> and the like: print it and exit with 0.</param>
/// <param name="Options">What to run with.</param>
/// <param name="Faults">Whole sentences that name the flag. If there are any: print them all and exit with 2.</param>
internal sealed record ConfigurationResult(string? Text, ServerOptions? Options, ImmutableArray<string> Faults)
{
    /// <summary>What belongs to the text, but not into a file with it: print it on the error output.</summary>
    public string? Note { get; init; }

    /// <summary>Where <c>--health</c> asks; null: that flag is not there.</summary>
    public Uri? Health { get; init; }

    public static ConfigurationResult Answer(string text) => new(text, null, []);

    public static ConfigurationResult Ready(ServerOptions options) => new(null, options, []);

    /// <param name="faults">Sentences without a full stop; a question mark is already there.</param>
    public static ConfigurationResult Refused(IEnumerable<string> faults) =>
        new(null, null, [.. faults.Distinct().Select(fault => fault.EndsWith('?') ? fault : fault + ".")]);
}
