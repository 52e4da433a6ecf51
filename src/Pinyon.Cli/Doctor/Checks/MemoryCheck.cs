using Pinyon.Primitives;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Doctor.Checks;

/// <summary>
/// Checks each member's memory against its container's limit and against the other members, and checks that the members
/// have space for the unevictable entries of one that leaves.
/// </summary>
internal static class MemoryCheck
{
    private const double MaxUsedFraction = 0.95;

    /// <summary>The factor by which the budgets for an equal share of the keys may differ.</summary>
    private const int MaxBudgetRatio = 2;

    /// <summary>The fraction of its limit on unevictable entries up to which a member takes more replicas.</summary>
    private const double MaxUnevictableUsage = 7.0 / 8;

    private const string LimitFix = "Lower --memory, or give the container or machine more memory.";

    public static IEnumerable<Finding> Run(ClusterInfo cluster) => cluster.GetReports()
        .Select(CheckLimit)
        .Append(CheckBalance(cluster))
        .OfType<Finding>()
        .Concat(CheckHeadroom(cluster));

    private static IEnumerable<Finding> CheckHeadroom(ClusterInfo cluster)
    {
        int[] weights = [.. cluster.Members.Select(member => member.Weight)];
        IEnumerable<NodeGroupInfo> fullestParts = cluster.GetReports()
            .SelectMany(node => node.Groups)
            .OrderByDescending(group => group.UnevictableUsage)
            .DistinctBy(group => group.Name, StringComparer.Ordinal);
        foreach (NodeGroupInfo group in fullestParts)
        {
            // Members that already store every entry receive nothing when another one leaves.
            int replicas = group.GetReplicaCount();
            if (weights.Length <= replicas + 1) continue;

            double usage = (group.UnevictableUsage ?? 0) * weights.Sum() / (weights.Sum() - weights.Max());
            if (usage <= MaxUnevictableUsage) continue;
            string effect = replicas > 0 ? "its replicas are not replaced" : "entries can be lost and writes can fail";
            yield return new Finding(
                Severity.Warning,
                $"The cluster cannot absorb the loss of one member: the group '{group.Name}' would need "
                    + $"{usage * 100:F0}% of the others' limit on entries that may not be evicted. While a member "
                    + $"restarts or is down, {effect}.",
                "Add memory or members, or delete entries.");
        }
    }

    private static Finding? CheckLimit(NodeInfo node)
    {
        MemoryInfo memory = node.Memory;
        string limit = Quantity.FormatSize(memory.LimitBytes);
        if (memory.Overcommitted)
        {
            return new Finding(
                Severity.Warning,
                $"The cache of {node.Name} may use {Quantity.FormatSize(memory.BudgetBytes)}, which is too much for "
                    + $"its memory limit of {limit}. The process can be killed when the cache is full.",
                LimitFix);
        }

        if (memory.ProcessBytes < MaxUsedFraction * memory.LimitBytes) return null;
        return new Finding(
            Severity.Warning,
            $"The process of {node.Name} uses {Quantity.FormatSize(memory.ProcessBytes)} of its limit of {limit}.",
            LimitFix);
    }

    private static Finding? CheckBalance(ClusterInfo cluster)
    {
        MemberInfo[] owners = [.. cluster.Members
            .Where(member => member.Report is not null)
            .OrderBy(GetBudgetPerWeight)];
        if (owners is not [var smallest, .., var largest]) return null;
        if (GetBudgetPerWeight(largest) <= MaxBudgetRatio * GetBudgetPerWeight(smallest)) return null;
        return new Finding(
            Severity.Warning,
            $"{Describe(smallest)}, but {Describe(largest)}. {smallest.Name} evicts entries while others have space.",
            "Give all members the same --memory, or make each member's --weight proportional to its memory.");
    }

    private static double GetBudgetPerWeight(MemberInfo member) =>
        (double)member.Report!.Memory.BudgetBytes / member.Weight;

    private static string Describe(MemberInfo member) =>
        $"{member.Name} has {Quantity.FormatSize(member.Report!.Memory.BudgetBytes)} for the weight {member.Weight}";
}
