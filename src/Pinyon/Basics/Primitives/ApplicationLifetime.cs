namespace Pinyon.Primitives;

/// <summary>The signals with which a host reports that its application has started, and is stopping.</summary>
internal sealed record ApplicationLifetime
{
    public CancellationToken Started { get; init; }

    public CancellationToken Stopping { get; init; }
}
