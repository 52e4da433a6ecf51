namespace Pinyon.Architecture.Tests.Limits;

/// <summary>One row of the limits page: a resource that clients or other nodes can consume, and its limit.</summary>
/// <remarks>Texts may contain the placeholders that <see cref="LimitValues"/> describes.</remarks>
internal sealed record Limit
{
    /// <summary>The <see cref="LimitTopic"/> of a limit that users can meet, or null for an internal limit.</summary>
    public string? Topic { get; init; }

    /// <summary>The name of the resource.</summary>
    public required string Resource { get; init; }

    /// <summary>The maximum amount of the resource.</summary>
    public required string Bound { get; init; }

    /// <summary>How long the resource can be held. In a row with a topic, this is a sentence.</summary>
    public string? Time { get; init; }

    /// <summary>The node's behavior when the limit is reached.</summary>
    public required string WhenFull { get; init; }

    /// <summary>The JSON paths of related counters in <c>/statz</c>, such as <c>clients.connections</c>.</summary>
    public string[] Shown { get; init; } = [];

    /// <summary>The test that verifies the limit, as <c>ClassTests.Method</c>, or null if there is none.</summary>
    public string? Test { get; init; }
}
