namespace Pinyon.Resp.Commands;

/// <summary>Describes a group's eviction in the terms of Redis's <c>maxmemory-policy</c> setting.</summary>
internal static class MaxMemoryPolicy
{
    /// <summary>Returns the name of the Redis policy that is closest to a group's eviction scope and policy.</summary>
    public static string GetName(GroupOptions options)
    {
        string order = options.Eviction is EvictionPolicyKind.Lru or EvictionPolicyKind.MidpointLru ? "lru" : "lfu";
        return options.EvictionScope switch
        {
            EvictionScope.None => "noeviction",
            EvictionScope.Volatile => $"volatile-{order}",
            _ => $"allkeys-{order}",
        };
    }
}
