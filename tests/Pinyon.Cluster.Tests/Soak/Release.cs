namespace Pinyon.Cluster.Tests.Soak;

/// <summary>The group configuration that a deployment gives to a node.</summary>
/// <param name="ReplicaCount">The replica count of every group.</param>
/// <param name="HasSessions">Whether the node declares the group <see cref="SessionsGroup"/>.</param>
/// <param name="HasPages">Whether the node declares the group <see cref="PagesGroup"/>.</param>
internal sealed record Release(int ReplicaCount = 1, bool HasSessions = false, bool HasPages = false)
{
    /// <summary>The group that every node declares.</summary>
    public const string DefaultGroup = "default";

    /// <summary>An optional group that clients write.</summary>
    public const string SessionsGroup = "sessions";

    /// <summary>An optional group that loads its values from an origin.</summary>
    public const string PagesGroup = "pages";

    /// <summary>A group of every node that is never full, and loads one value at a time on each node.</summary>
    public const string CatalogGroup = "catalog";

    public bool Declares(string group) => group switch
    {
        SessionsGroup => HasSessions,
        PagesGroup => HasPages,
        _ => true,
    };

    /// <summary>Returns the server flags that configure the groups.</summary>
    /// <param name="origin">The URL below which the origin serves the cluster's groups.</param>
    public string[] ToFlags(string origin)
    {
        List<string> groups = [$"{DefaultGroup};share=4;near-cache-min-reads=5"];
        groups.Add($"{CatalogGroup}={origin}/{CatalogGroup}/{{key}};ttl=5s;max-concurrent-loads=1");
        if (HasSessions) groups.Add(SessionsGroup);
        if (HasPages) groups.Add($"{PagesGroup}={origin}/{PagesGroup}/{{key}};ttl=20s");

        // Besides the default group, HTTP clients can write only the API group.
        return
        [
            "--groups", string.Join(',', groups.Select(group => $"{group};replicas={ReplicaCount}")),
            "--api-group", HasSessions ? SessionsGroup : DefaultGroup,
        ];
    }
}
