namespace Pinyon.TestKit.Processes;

/// <summary>A Linux control group that limits the memory of its processes, as a container does. Needs root.</summary>
internal sealed class MemoryControlGroup : IDisposable
{
    private const string Root = "/sys/fs/cgroup";

    private static readonly bool IsVersion1 = Directory.Exists($"{Root}/memory");

    private readonly string _path = $"{Root}{(IsVersion1 ? "/memory" : "")}/pinyon-test-{Path.GetRandomFileName()}";

    public MemoryControlGroup(int megabytes)
    {
        Tier.Require(OperatingSystem.IsLinux() && Environment.IsPrivilegedProcess, "control groups need root on Linux");
        Directory.CreateDirectory(_path);
        File.WriteAllText($"{_path}/{(IsVersion1 ? "memory.limit_in_bytes" : "memory.max")}", $"{megabytes}M");
        string noSwap = $"{_path}/{(IsVersion1 ? "memory.swappiness" : "memory.swap.max")}";
        if (File.Exists(noSwap)) File.WriteAllText(noSwap, "0");
    }

    /// <summary>The words to put before a command, so that the command runs in this group.</summary>
    public string[] Prefix => ["sh", "-c", $"echo $$ > {_path}/cgroup.procs && exec \"$@\"", "sh"];

    /// <summary>The most memory that the group has been charged for, in megabytes.</summary>
    public long PeakMegabytes =>
        long.Parse(File.ReadAllText($"{_path}/{(IsVersion1 ? "memory.max_usage_in_bytes" : "memory.peak")}")) >> 20;

    /// <summary>Removes the group. Its processes must have exited.</summary>
    public void Dispose() => Directory.Delete(_path);
}
