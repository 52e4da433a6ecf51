using Pinyon.Store.Budget;

namespace Pinyon.Store.Tests.Budget;

/// <summary>Tests the reader on a folder that imitates the Linux files for memory and cgroups.</summary>
public sealed class LinuxMemoryLimitReaderTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("pinyon").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Fact]
    public void Without_cgroups_the_limit_is_the_available_memory_of_the_machine()
    {
        Write("proc/meminfo", "MemTotal:       9000 kB\nMemAvailable:   1000 kB\n");

        Lowest().ShouldBe(new AvailableMemory(1_024_000, "the machine"));
    }

    [Fact]
    public void Memory_is_unlimited_when_no_system_files_can_be_read() => Lowest().Bytes.ShouldBe(long.MaxValue);

    [Theory]
    [InlineData("max", 1_024_000)]
    [InlineData("500000", 500_000 - (70_000 - 20_000))]
    [InlineData("60000", 10_000)]
    [InlineData("40000", 0)]
    public void Inactive_file_pages_do_not_count_against_a_cgroup_v2_limit(string limit, long left)
    {
        Write("proc/meminfo", "MemAvailable:   1000 kB\n");
        Write("proc/self/cgroup", "0::/some/group\n");
        Write("sys/fs/cgroup/some/group/memory.max", limit + "\n");
        Write("sys/fs/cgroup/some/group/memory.current", "70000\n");
        Write("sys/fs/cgroup/some/group/memory.stat", "anon 50000\ninactive_file 20000\n");

        Lowest().Bytes.ShouldBe(left);
    }

    [Fact]
    public void A_lower_limit_on_a_parent_cgroup_takes_precedence()
    {
        Write("proc/self/cgroup", "0::/some/group\n");
        Write("sys/fs/cgroup/some/group/memory.max", "5000\n");
        Write("sys/fs/cgroup/some/memory.max", "3000\n");

        AvailableMemory lowest = Lowest();

        lowest.Bytes.ShouldBe(3000);
        lowest.Source.ShouldEndWith("some");
    }

    [Fact]
    public void Inside_a_container_the_cgroup_v1_limit_is_found_at_the_mount_root()
    {
        Write("proc/self/cgroup", "9:name=systemd:/\n4:cpu,memory:/not/visible/here\n0::/\n");
        Write("sys/fs/cgroup/memory/memory.limit_in_bytes", "8000\n");
        Write("sys/fs/cgroup/memory/memory.usage_in_bytes", "3000\n");
        Write("sys/fs/cgroup/memory/memory.stat", "inactive_file 1\ntotal_inactive_file 2000\n");

        Lowest().Bytes.ShouldBe(7000);
    }

    private AvailableMemory Lowest() => new LinuxMemoryLimitReader(_root).ReadAvailableMemory();

    private void Write(string path, string text)
    {
        string file = Path.Combine(_root, path);
        Directory.CreateDirectory(Path.GetDirectoryName(file)!);
        File.WriteAllText(file, text);
    }
}
