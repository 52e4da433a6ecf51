using BenchmarkDotNet.Configs;
using BenchmarkDotNet.Jobs;
using BenchmarkDotNet.Running;
using BenchmarkDotNet.Toolchains.InProcess.Emit;
using Perfolizer.Horology;
using Pinyon.HybridBench;

switch (args)
{
    case ["hits"]:
        Job job = Job.Default.WithToolchain(InProcessEmitToolchain.Instance)
            .WithIterationTime(TimeInterval.FromMilliseconds(150)).WithWarmupCount(10).WithIterationCount(12);
        BenchmarkRunner.Run(
            [typeof(Hits), typeof(BareHit)], DefaultConfig.Instance.AddJob(job).WithArtifactsPath("artifacts/hits"));
        return 0;
    case ["reads"]:
        await ClusterBench.ReadsAsync();
        return 0;
    case ["removals"]:
        await ClusterBench.RemovalsAsync();
        return 0;
    case ["member", var name, .. var members]:
        await Instance.ServeAsync(name, members);
        return 0;
    default:
        await Console.Error.WriteLineAsync("""
            Usage: Pinyon.HybridBench hits | reads | removals

              hits      a hit in the first level, beside Microsoft's cache and FusionCache
              reads     three processes read and write hot keys, with first levels and without
              removals  until 3 and 20 processes have dropped a key; a tag of a million entries
            """);
        return 2;
}
