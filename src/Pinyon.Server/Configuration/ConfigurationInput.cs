using System.Collections;
using System.Net;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Configuration;
using Pinyon.Server.Configuration.Values;
using Pinyon.Server.Loaders;

namespace Pinyon.Server.Configuration;

/// <summary>The arguments, environment and machine properties from which the configuration is read.</summary>
internal sealed record ConfigurationInput
{
    public required IReadOnlyList<string> Arguments { get; init; }

    public required IReadOnlyDictionary<string, string> Environment { get; init; }

    /// <summary>The working directory: the location of appsettings.json, and the base of relative paths.</summary>
    public required string Directory { get; init; }

    public required string HostName { get; init; }

    /// <summary>
    /// The memory in bytes that is available now. The node's budgets for cache entries and large messages must fit into
    /// it together.
    /// </summary>
    public required long AvailableMemory { get; init; }

    /// <summary>
    /// The memory in bytes that would be available if no other process were running. <c>--check</c> validates the
    /// memory settings against this value, because a running node may already occupy the memory.
    /// </summary>
    public required long TotalMemory { get; init; }

    /// <summary>The memory limit of the container or machine in bytes, from which default limits follow.</summary>
    public required long MemoryLimitBytes { get; init; }

    /// <summary>The limit of open files and sockets for the process (<c>ulimit -n</c>).</summary>
    public required int MaxDescriptors { get; init; }

    /// <summary>Returns an error if this process cannot bind an endpoint, or null if it can.</summary>
    public required Func<BindAddress, string?> Probe { get; init; }

    /// <summary>Returns the IP addresses of this machine or container.</summary>
    public Func<IEnumerable<IPAddress>> OwnAddresses { get; init; } = () => [];

    /// <summary>Receives the path of each file or directory that a setting names, before it is read.</summary>
    public Action<string>? OnPathNamed { get; init; }

    /// <summary>Collects the files that the settings name, at startup and in every reload.</summary>
    public NamedFileSet NamedFiles { get; } = new();

    public static ConfigurationInput FromProcess(IReadOnlyList<string> arguments) => new()
    {
        Arguments = arguments,
        Environment = System.Environment.GetEnvironmentVariables()
            .Cast<DictionaryEntry>()
            .ToDictionary(entry => (string)entry.Key, entry => (string?)entry.Value ?? "", StringComparer.Ordinal),
        Directory = System.Environment.CurrentDirectory,
        HostName = System.Environment.MachineName,
        AvailableMemory = MemoryLimit.AvailableBytes,
        TotalMemory = GC.GetGCMemoryInfo().HighMemoryLoadThresholdBytes,
        MemoryLimitBytes = MemoryPlan.ReadProcessLimit(),
        MaxDescriptors = FileDescriptorBudget.Limit,
        Probe = address => address.FindBindError(),
        OwnAddresses = OwnAddress.GetMachineAddresses,
    };
}
