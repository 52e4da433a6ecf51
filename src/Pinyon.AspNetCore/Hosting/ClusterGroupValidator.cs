using Microsoft.Extensions.Logging;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>
/// Verifies at startup that the cluster has every cache group that this application uses. Only lite members run this
/// check: they own no keys, and therefore store all their entries in the groups of other members.
/// </summary>
internal static class ClusterGroupValidator
{
    /// <summary>
    /// The number of keys that are generated in order to find one key that each member owns. A test request for that
    /// key is then routed to that member. The number is sufficient for a few hundred members.
    /// </summary>
    private const int ProbeKeyCount = 4_096;

    /// <summary>
    /// Sends one test request per cache group to each member that owns keys, and throws if a member replies that it
    /// lacks the group. Members that do not reply are ignored.
    /// </summary>
    /// <exception cref="InvalidOperationException">
    /// At least one member lacks a group. The message lists all missing groups.
    /// </exception>
    public static async Task ValidateAsync(
        PinyonNode node, IList<GroupOptions> groups, ILogger logger, CancellationToken cancellationToken)
    {
        foreach (GroupOptions group in groups.Where(group => group.HasLoader))
        {
            HostingLog.LoaderIgnoredOnLiteMember(logger, group.Name);
        }

        CacheKey[] keys =
            [.. Enumerable.Range(0, ProbeKeyCount).Select(i => new CacheKey($"\0{i}")).DistinctBy(node.GetOwner)];
        string[] names = [.. groups.Select(group => group.Name).DefaultIfEmpty(PinyonNodeOptions.DefaultGroup)];
        string?[] errors = await Task.WhenAll(names.Select(DescribeMissingGroupAsync));
        string[] missing = [.. names.Where((_, i) => errors[i] is not null)];
        if (missing.Length == 0) return;
        throw new InvalidOperationException(
            $"The cluster lacks groups that this application uses: {string.Join("; ", errors.OfType<string>())}. "
            + $"Add them to every member that owns keys; pinyon-server takes --groups {string.Join(',', missing)}.");

        async Task<string?> DescribeMissingGroupAsync(string group)
        {
            Member?[] found =
                await Task.WhenAll(keys.Select(key => FindOwnerWithoutGroupAsync(node, group, key, cancellationToken)));
            string[] lacking = [.. found.OfType<Member>().Select(member => member.Name).Order(StringComparer.Ordinal)];
            return lacking.Length == 0 ? null : $"'{group}' at {string.Join(", ", lacking)}";
        }
    }

    /// <summary>
    /// Returns the owner of <paramref name="key"/> if that member lacks <paramref name="group"/>, or null if it has the
    /// group or does not reply.
    /// </summary>
    private static async Task<Member?> FindOwnerWithoutGroupAsync(
        PinyonNode node, string group, CacheKey key, CancellationToken cancellationToken)
    {
        try
        {
            await node.GetGroup(group).TouchAsync(key, cancellationToken);
            return null;
        }
        catch (CacheException exception)
        {
            return exception.Failure is CacheFailure.NoSuchGroup ? node.GetOwner(key) : null;
        }
    }
}
