using Pinyon.Cli.Output;

namespace Pinyon.Cli;

/// <summary>The parts of the outside world that a command uses. Tests replace them.</summary>
internal sealed class CommandEnvironment
{
    public required Terminal Terminal { get; init; }

    /// <summary>Returns the value of an environment variable, or null.</summary>
    public Func<string, string?> GetVariable { get; init; } = Environment.GetEnvironmentVariable;

    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Handles all HTTP requests in place of the network, unless it is null.</summary>
    public HttpMessageHandler? Handler { get; init; }
}
