using Pinyon.Testing.InProcess;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Groups;

/// <summary>Restarts the nodes of a <see cref="ChangingCluster"/> with other groups, as a deployment does.</summary>
internal static class Deployment
{
    /// <summary>The name of the group that a deployment adds, changes or removes.</summary>
    public const string Users = "users";

    /// <summary>Returns the options of the group <see cref="Users"/>.</summary>
    public static GroupOptions UsersWith(Action<GroupOptions>? configure = null)
    {
        var options = new GroupOptions { Name = Users, LoadScheduler = new ImmediateScheduler(), JitterRatio = 0 };
        configure?.Invoke(options);
        return options;
    }

    public static CacheGroup UsersOn(this ChangingCluster cluster, char name) => cluster[name].GetGroup(Users);

    /// <summary>Starts a node with the default group and <paramref name="groups"/>, and lets it join.</summary>
    public static async Task StartAsync(
        this ChangingCluster cluster, char name, string members, params GroupOptions[] groups)
    {
        cluster.Groups = [ChangingCluster.Group(), .. groups];
        cluster.Start($"{name}", members, isReady: false);
        cluster.Set(members);
        await cluster[name].JoinAsync();
        await cluster.PassAsync(4_000);
    }

    /// <summary>Stops a node gracefully, and starts it with the default group and <paramref name="groups"/>.</summary>
    public static async Task RestartAsync(
        this ChangingCluster cluster, char name, string members, params GroupOptions[] groups)
    {
        await cluster[name].LeaveAsync();
        await cluster.PassAsync(100);
        await cluster.StopAsync(name);
        await cluster.PassAsync(100);
        await cluster.StartAsync(name, members, groups);
    }

    /// <summary>Returns the names of the groups that a node stores, whether or not it declares them.</summary>
    public static IEnumerable<string> StoredGroups(this ChangingCluster cluster, char name) =>
        cluster[name].LocalGroups.All.Select(group => group.Name);
}
