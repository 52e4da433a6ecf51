using System.Diagnostics;
using System.Globalization;

namespace Pinyon.HybridBench;

/// <summary>Starts instances, tells them what to do, and prints what that costs. They end with their input.</summary>
internal sealed class ClusterBench(Process[] instances) : IDisposable
{
    public static async Task ReadsAsync()
    {
        using ClusterBench three = await StartAsync(3);
        List<double> ratios = [];
        for (int round = -7; round < 5; round++)
        {
            (double with, double fewCalls) = await three.MixAsync("near");
            (double without, double allCalls) = await three.MixAsync("far");
            if (round < 0) continue;
            Console.WriteLine($"reads per second of CPU: {with:N0} with first levels, {without:N0} without; "
                + $"calls to members for 100 reads: {100 * fewCalls:0} and {100 * allCalls:0}");
            ratios.Add(with / without);
        }

        Console.WriteLine($"median ratio: {Quantile(ratios, 0.5):0.00}");
        for (int i = 0; i < 20; i++) await three.SumAsync($"miss stampede{i}");
        Console.WriteLine($"20 keys, each missed by 1,002 callers at once: {await three.SumAsync("loads")} loads");
    }

    public static async Task RemovalsAsync()
    {
        using (ClusterBench three = await StartAsync(3))
        {
            await three.RemoveAsync(warmUp: 10_000, count: 5000);
            await three.RemoveByTagAsync();
            await three.RemoveWithAFrozenHolderAsync();
        }

        using ClusterBench twenty = await StartAsync(20);
        await twenty.RemoveAsync(warmUp: 3000, count: 1000);
    }

    public void Dispose()
    {
        foreach (Process instance in instances)
        {
            instance.Kill();
            instance.Dispose();
        }
    }

    private static double Quantile(List<double> all, double part) => all.Order().ElementAt((int)(part * all.Count));

    private static async Task<ClusterBench> StartAsync(int count)
    {
        string[] members = Instance.FreeMembers(count);
        var bench = new ClusterBench([.. Enumerable.Range(0, count).Select(i => Process.Start(
            new ProcessStartInfo(Environment.ProcessPath!, ["member", $"n{i}", .. members])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                UseShellExecute = false,
            })!)]);
        while (await bench.SumAsync("unreachable") > 0) await Task.Delay(TimeSpan.FromSeconds(1), TimeProvider.System);
        return bench;
    }

    private static async Task<double> AskAsync(Process instance, string command)
    {
        await instance.StandardInput.WriteLineAsync(command);
        return double.Parse((await instance.StandardOutput.ReadLineAsync())!, CultureInfo.InvariantCulture);
    }

    private async Task<double> SumAsync(string command) =>
        (await Task.WhenAll(instances.Select(instance => AskAsync(instance, command)))).Sum();

    private async Task<(double ReadsPerCpuSecond, double CallsPerRead)> MixAsync(string cache)
    {
        (double calls, double cpu) = (await SumAsync("calls"), await SumAsync("cpu"));
        double reads = await SumAsync($"mix {cache}");
        return (reads / (await SumAsync("cpu") - cpu), (await SumAsync("calls") - calls) / reads);
    }

    /// <summary>Sets a key, and lets all instances keep it.</summary>
    private async Task ShareAsync(string key)
    {
        await AskAsync(instances[0], $"set {key}");
        await SumAsync($"has {key}");
    }

    private async Task RemoveAsync(int warmUp, int count)
    {
        List<double> times = [];
        (double stale, double revoked) = (0, 0);
        for (int i = -warmUp; i < count; i++)
        {
            if (i == 0) revoked = await SumAsync("revoked");
            await ShareAsync($"key{i}");
            double time = await AskAsync(instances[0], $"remove key{i}");
            stale += await SumAsync($"has key{i}");
            if (i >= 0) times.Add(time);
        }

        Console.WriteLine($"RemoveAsync, {instances.Length} members: p50 {Quantile(times, 0.5):0.00} ms, "
            + $"p99 {Quantile(times, 0.99):0.00} ms; {(await SumAsync("revoked") - revoked) / count:0.0} holders each, "
            + $"{stale} stale reads");
    }

    private async Task RemoveByTagAsync()
    {
        for (int i = 0; i < 100; i++) await AskAsync(instances[0], "untag warm-up");
        for (int round = 0; round < 3; round++)
        {
            await AskAsync(instances[0], "fill");
            await SumAsync("has 0:0");
            Console.WriteLine($"RemoveByTagAsync of {await SumAsync("entries"):N0} entries: "
                + $"{await AskAsync(instances[0], "untag all"):0.0} ms, {await SumAsync("has 0:0")} stale reads");
        }
    }

    private async Task RemoveWithAFrozenHolderAsync()
    {
        string key = "frozen";
        while (await AskAsync(instances[1], $"owns {key}") == 0) key += "!";
        for (int i = 0; i < 12; i++)
        {
            await Task.Delay(TimeSpan.FromSeconds(1), TimeProvider.System);   // a lease that ran out bars for 10 s
            await SumAsync($"has {key}");
        }

        await ShareAsync(key);
        using (var kill = Process.Start(new ProcessStartInfo("kill", ["-STOP", $"{instances[2].Id}"])
        {
            UseShellExecute = false,
        }))
        {
            await kill!.WaitForExitAsync();
        }

        Console.WriteLine($"RemoveAsync with a frozen holder: {await AskAsync(instances[0], $"remove {key}"):0} ms");
    }
}
