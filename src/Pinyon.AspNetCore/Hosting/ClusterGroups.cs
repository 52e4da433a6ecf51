using Microsoft.Extensions.Logging;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>Checks that a cluster has the groups of a member that owns nothing.</summary>
internal static class ClusterGroups
{
    /// <summary>Enough to find a key of each of a few hundred members.</summary>
    private const int Keys = 4_096;

    /// <summary>Asks each owner for one of its keys in each group. A member that does not answer is no fault.</summary>
    /// <exception cref="InvalidOperationException">Groups are missing; the message names all of them.</exception>
    public static async Task CheckAsync(
        PinyonNode node, IList<GroupOptions> groups, ILogger logger, CancellationToken cancellationToken)
    {
        foreach (GroupOptions group in groups.Where(group => group.HasLoader)) HostLog.UnusedLoader(logger, group.Name);
        CacheKey[] keys = [.. Enumerable.Range(0, Keys).Select(i => new CacheKey($"\0{i}")).DistinctBy(node.OwnerOf)];
        string[] names = [.. groups.Select(group => group.Name).DefaultIfEmpty(PinyonNodeOptions.DefaultGroup)];
        string?[] faults = await Task.WhenAll(names.Select(FaultOfAsync));
        string[] missing = [.. names.Where((_, i) => faults[i] is not null)];
        if (missing.Length == 0) return;
        throw new InvalidOperationException(
            $"The cluster lacks groups that this application uses: {string.Join("; ", faults.OfType<string>())}. "
            + $"Add them to every member that owns keys; pinyon-server takes --groups {string.Join(',', missing)}.");

        async Task<string?> FaultOfAsync(string group)
        {
            Member?[] found = await Task.WhenAll(keys.Select(key => LackingAsync(node, group, key, cancellationToken)));
            string[] lacking = [.. found.OfType<Member>().Select(member => member.Name).Order(StringComparer.Ordinal)];
            return lacking.Length == 0 ? null : $"'{group}' at {string.Join(", ", lacking)}";
        }
    }

    private static async Task<Member?> LackingAsync(
        PinyonNode node, string group, CacheKey key, CancellationToken cancellationToken)
    {
        try
        {
            await node.Group(group).TouchAsync(key, cancellationToken);
            return null;
        }
        catch (CacheException fault)
        {
            return fault.Failure is CacheFailure.NoSuchGroup ? node.OwnerOf(key) : null;
        }
    }
}
