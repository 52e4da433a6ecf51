using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests.Monitoring;

/// <summary>Runs and polls the programs that tests/setup.sh installs.</summary>
internal static class Tool
{
    /// <summary>Runs a program, which has to succeed, and returns its output.</summary>
    public static async Task<string> RunAsync(string name, params string[] arguments)
    {
        await using var process = RunningProcess.Start(Tier.RequireProgram(name), arguments);
        (await process.ExitAsync(TestContext.Current.CancellationToken)).ShouldBe(0, process.Output);
        return process.Output;
    }

    /// <summary>Polls a text until it contains <paramref name="part"/>, for at most five minutes.</summary>
    public static async Task<string> UntilAsync(Func<Task<string>> read, string part)
    {
        long began = TimeProvider.System.GetTimestamp();
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
        while (true)
        {
            string text = await read();
            if (text.Contains(part)) return text;
            TimeProvider.System.GetElapsedTime(began).TotalMinutes.ShouldBeLessThan(5, $"no '{part}' in\n{text}");
            await timer.WaitForNextTickAsync(TestContext.Current.CancellationToken);
        }
    }
}
