using Pinyon.Testing;

namespace Pinyon.Tests;

/// <summary>Runs a test against one group in a cluster of three nodes, in virtual time.</summary>
internal static class GroupCluster
{
    private const string Name = "files";

    public static void Run(Func<VirtualCluster, Task> test) => Run(_ => { }, test);

    public static void Run(Action<GroupOptions> configure, Func<VirtualCluster, Task> test) =>
        VirtualCluster.Run(3, node => node.Configure(options => options.AddGroup(Name, configure)), test);

    /// <summary>Returns the group as each running node sees it.</summary>
    public static CacheGroup[] GetGroups(this VirtualCluster cluster) =>
        [.. cluster.Nodes.Select(node => node.GetGroup(Name))];

    /// <summary>Returns the group on the node that owns <paramref name="key"/>.</summary>
    public static CacheGroup GetOwnerGroup(this VirtualCluster cluster, CacheKey key) =>
        cluster.GetOwner(key, Name).GetGroup(Name);

    /// <summary>Returns the group on a node that does not own <paramref name="key"/>.</summary>
    public static CacheGroup GetRemoteGroup(this VirtualCluster cluster, CacheKey key) =>
        cluster.Nodes.First(node => node != cluster.GetOwner(key, Name)).GetGroup(Name);

    public static CacheKey[] CreateKeys(int count) =>
        [.. Enumerable.Range(0, count).Select(i => new CacheKey($"key-{i}"))];

    /// <summary>Returns a value in which neighboring bytes differ, so that a wrong offset is noticed.</summary>
    public static byte[] CreateBytes(int length) => [.. Enumerable.Range(0, length).Select(i => (byte)(i % 251))];
}
