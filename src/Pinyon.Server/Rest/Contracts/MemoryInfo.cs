using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The memory use and limits of one node.</summary>
internal sealed record MemoryInfo
{
    [Description("The memory that the entries of all groups use.")]
    public required long UsedBytes { get; init; }

    [Description("The memory budget for the entries of all groups.")]
    public required long BudgetBytes { get; init; }

    [Description("The resident memory of the whole process.")]
    public required long ProcessBytes { get; init; }

    [Description("The memory limit of the container, or else the memory of the machine.")]
    public required long LimitBytes { get; init; }

    [Description("Whether a full cache would leave too little of the limit for the rest of the process.")]
    public required bool Overcommitted { get; init; }
}
