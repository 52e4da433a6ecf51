using System.Diagnostics;
using System.Globalization;

namespace Pinyon.Server.Tests;

[Trait("Tier", "integration")]
public sealed class OpenFileLimitTests
{
    [Fact]
    public async Task Raise_lifts_the_soft_open_file_limit_to_the_hard_limit()
    {
        int before = Now();
        using (var lower = Process.Start("prlimit", ["--pid", $"{Environment.ProcessId}", $"--nofile={before - 1}:"]))
        {
            await lower.WaitForExitAsync(TestContext.Current.CancellationToken);
        }

        Now().ShouldBe(before - 1);
        OpenFileLimit.Raise();

        Now().ShouldBe(before);
    }

    private static int Now() => int.Parse(
        File.ReadLines("/proc/self/limits").Single(line => line.StartsWith("Max open files", StringComparison.Ordinal))
            .Split(' ', StringSplitOptions.RemoveEmptyEntries)[3],
        CultureInfo.InvariantCulture);
}
