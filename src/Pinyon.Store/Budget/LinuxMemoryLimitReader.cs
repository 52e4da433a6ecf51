using System.Globalization;

namespace Pinyon.Store.Budget;

/// <summary>
/// Determines how much memory the process can still use on Linux, from <c>/proc/meminfo</c> and the limits of its
/// control groups (cgroups).
/// </summary>
/// <param name="root">The root directory of the file system. Tests pass a temporary directory.</param>
internal sealed class LinuxMemoryLimitReader(string root)
{
    // Returns the lowest amount of available memory among the machine and the process's cgroups.
    //
    // Reserving address space always succeeds. Physical memory is committed page by page, and the kernel kills the
    // process when it reaches a limit, so the limits must be checked in advance. A cgroup's limit also applies to its
    // descendants, so every cgroup from the process's own up to the root is checked. Inactive page cache is reported as
    // used, but is treated as available here because the kernel reclaims it first.
    //
    //     /proc/self/cgroup   0::/some/group              version 2     /sys/fs/cgroup/some/group/memory.max
    //                         4:memory:/some/group        version 1     /sys/fs/cgroup/memory/some/group/memory.limit…
    //
    // A container often sees its own cgroup as the root. In that case the listed path does not exist, and the root has
    // the correct limit.
    public AvailableMemory ReadAvailableMemory()
    {
        long machine = ReadNumber("MemAvailable:", ResolvePath("proc/meminfo")) * 1024 ?? long.MaxValue;
        var lowest = new AvailableMemory(machine, "the machine");
        foreach (string line in ReadLines(ResolvePath("proc/self/cgroup")))
        {
            string[] parts = line.Split(':', 3);
            if (parts.Length < 3) continue;
            bool isCgroupV1 = parts[1].Split(',').Contains("memory", StringComparer.Ordinal);
            if (!isCgroupV1 && parts[0] != "0") continue;
            string cgroupRoot = ResolvePath(isCgroupV1 ? "sys/fs/cgroup/memory" : "sys/fs/cgroup");
            for (string group = parts[2].Trim('/'); ; group = GetParent(group))
            {
                string path = Path.Combine(cgroupRoot, group);
                long available = isCgroupV1
                    ? ReadAvailableBytes(path, "memory.limit_in_bytes", "memory.usage_in_bytes", "total_inactive_file")
                    : ReadAvailableBytes(path, "memory.max", "memory.current", "inactive_file");
                if (available < lowest.Bytes) lowest = new(available, $"the control group {path}");
                if (group.Length == 0) break;
            }
        }

        return lowest;
    }

    private static long ReadAvailableBytes(string group, string limitFile, string usedFile, string inactiveFileLabel)
    {
        long? limit = ReadNumber("", Path.Combine(group, limitFile));
        if (limit is null) return long.MaxValue; // The cgroup does not exist, or its limit is "max" (unlimited).
        long used = ReadNumber("", Path.Combine(group, usedFile)) ?? 0;
        long inactiveFileBytes = ReadNumber(inactiveFileLabel, Path.Combine(group, "memory.stat")) ?? 0;
        return Math.Max(0, limit.Value - Math.Max(0, used - inactiveFileBytes));
    }

    private static string GetParent(string group) => group[..Math.Max(0, group.LastIndexOf('/'))];

    /// <summary>
    /// Returns the number that follows <paramref name="label"/> at the start of a line in <paramref name="file"/>, or
    /// null if there is no such line. If <paramref name="label"/> is empty, the line must start with the number.
    /// </summary>
    private static long? ReadNumber(string label, string file)
    {
        foreach (string line in ReadLines(file))
        {
            string[] parts = line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
            int numberIndex = label.Length == 0 ? 0 : 1;
            if (parts.Length <= numberIndex || (numberIndex == 1 && parts[0] != label)) continue;
            bool isNumber = long.TryParse(
                parts[numberIndex], NumberStyles.None, CultureInfo.InvariantCulture, out long number);
            if (isNumber) return number;
        }

        return null;
    }

    private static string[] ReadLines(string file)
    {
        try
        {
            return File.Exists(file) ? File.ReadAllLines(file) : [];
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    private string ResolvePath(string path) => Path.Combine(root, path);
}
