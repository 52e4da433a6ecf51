using System.Globalization;

namespace Pinyon.Store.Budget;

/// <summary>
/// Determines how much memory the process can still use on Linux, from <c>/proc/meminfo</c> and the limits of its
/// control groups (cgroups).
/// </summary>
/// <param name="root">The root directory of the file system. Tests pass a temporary directory.</param>
internal sealed class LinuxLimits(string root)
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
    public MemoryLeft Lowest()
    {
        long machine = NumberAfter("MemAvailable:", In("proc/meminfo")) * 1024 ?? long.MaxValue;
        var lowest = new MemoryLeft(machine, "the machine");
        foreach (string line in LinesOf(In("proc/self/cgroup")))
        {
            string[] parts = line.Split(':', 3);
            if (parts.Length < 3) continue;
            bool isFirst = parts[1].Split(',').Contains("memory", StringComparer.Ordinal);
            if (!isFirst && parts[0] != "0") continue;
            string top = In(isFirst ? "sys/fs/cgroup/memory" : "sys/fs/cgroup");
            for (string group = parts[2].Trim('/'); ; group = Parent(group))
            {
                string path = Path.Combine(top, group);
                long left = isFirst
                    ? Left(path, "memory.limit_in_bytes", "memory.usage_in_bytes", "total_inactive_file")
                    : Left(path, "memory.max", "memory.current", "inactive_file");
                if (left < lowest.Bytes) lowest = new(left, $"the control group {path}");
                if (group.Length == 0) break;
            }
        }

        return lowest;
    }

    private static long Left(string group, string limitFile, string usedFile, string fileBytes)
    {
        long? limit = NumberAfter("", Path.Combine(group, limitFile));
        if (limit is null) return long.MaxValue; // The cgroup does not exist, or its limit is "max" (unlimited).
        long used = NumberAfter("", Path.Combine(group, usedFile)) ?? 0;
        long files = NumberAfter(fileBytes, Path.Combine(group, "memory.stat")) ?? 0;
        return Math.Max(0, limit.Value - Math.Max(0, used - files));
    }

    private static string Parent(string group) => group[..Math.Max(0, group.LastIndexOf('/'))];

    /// <summary>
    /// Returns the number that follows <paramref name="word"/> at the start of a line in <paramref name="file"/>, or
    /// null if there is no such line. If <paramref name="word"/> is empty, the line must start with the number.
    /// </summary>
    private static long? NumberAfter(string word, string file)
    {
        foreach (string line in LinesOf(file))
        {
            string[] parts = line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
            int place = word.Length == 0 ? 0 : 1;
            if (parts.Length <= place || (place == 1 && parts[0] != word)) continue;
            bool isNumber = long.TryParse(
                parts[place], NumberStyles.None, CultureInfo.InvariantCulture, out long number);
            if (isNumber) return number;
        }

        return null;
    }

    private static string[] LinesOf(string file)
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

    private string In(string path) => Path.Combine(root, path);
}
