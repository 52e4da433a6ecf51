namespace Pinyon.Cluster.Tests.Soak;

/// <summary>The kinds of <see cref="SoakAction"/>.</summary>
internal enum SoakActionKind
{
    /// <summary>Starts the nodes together, and waits until their cluster has settled.</summary>
    Start,

    /// <summary>Stops the nodes gracefully, and waits until their cluster has settled.</summary>
    Stop,

    /// <summary>Kills the nodes together, and does not wait for their cluster.</summary>
    Kill,

    /// <summary>Waits until the cluster of the killed nodes has removed them from its member list.</summary>
    AwaitRemoval,
}
