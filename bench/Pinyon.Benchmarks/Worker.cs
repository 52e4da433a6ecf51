using System.Runtime;
using System.Text.Json;

namespace Pinyon.Benchmarks;

/// <summary>Runs the rounds that the driver requests on standard input.</summary>
/// <remarks>
/// The worker first prints "ready". It then answers each line "WORKLOAD CALLERS BATCH_SIZE SECONDS" with one line of
/// JSON, a <see cref="Measurement"/>. The process stays alive between rounds, so that the driver can interleave the
/// rounds of several caches without repeating the warm-up. The line "compiled" asks for the number of methods that the
/// JIT compiler has compiled, and "clean-up" runs <see cref="Workload.CleanUpAsync"/> outside of a round. The line
/// "count NAME" asks for a figure that is no time.
/// </remarks>
internal static class Worker
{
    /// <summary>Serves requests until standard input is closed.</summary>
    /// <param name="create">Creates a workload by name and fills its cache. Called once per name.</param>
    /// <param name="count">Measures a figure by name, or is null if the worker has none.</param>
    public static async Task ServeAsync(Func<string, Task<Workload>> create, Func<string, Task<double>>? count = null)
    {
        Dictionary<string, Workload> workloads = [];
        Console.WriteLine("ready");
        while (await ReadLineAsync() is { } line)
        {
            if (line is "compiled")
            {
                Console.WriteLine(JitInfo.GetCompiledMethodCount());
                continue;
            }

            if (line is "clean-up")
            {
                foreach (Workload each in workloads.Values) await each.CleanUpAsync();
                Console.WriteLine("ready");
                continue;
            }

            string[] fields = line.Split(' ');
            if (fields is ["count", var figure] && count is not null)
            {
                Console.WriteLine(JsonSerializer.Serialize(await count(figure)));
                continue;
            }

            string name = fields[0];
            if (!workloads.TryGetValue(name, out Workload? workload))
            {
                workload = await create(name);
                workloads.Add(name, workload);
            }

            var duration = TimeSpan.FromSeconds(double.Parse(fields[3]));
            var round = new Round(int.Parse(fields[1]), int.Parse(fields[2]), duration);
            Console.WriteLine(JsonSerializer.Serialize(await workload.MeasureAsync(round), JsonSerializerOptions.Web));
        }
    }

    /// <summary>Reads on a dedicated thread, because a blocked pool thread would slow down the cache.</summary>
    public static Task<string?> ReadLineAsync() => Task.Factory.StartNew(
        Console.ReadLine, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
}
