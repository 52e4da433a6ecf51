namespace Pinyon.Benchmarks;

/// <summary>Runs one cache operation on uniformly random keys in a closed loop, and measures it.</summary>
internal sealed class Workload
{
    private static readonly TimeProvider Clock = TimeProvider.System;

    private readonly Func<Round, uint, Task<List<long>>> _runCaller;
    private uint _seed;
    private int _backgroundCalls;

    private Workload(Func<Round, uint, Task<List<long>>> runCaller) => _runCaller = runCaller;

    /// <summary>Removes what the rounds so far have left in the cache.</summary>
    public Func<Task> CleanUpAsync { get; set; } = () => Task.CompletedTask;

    /// <summary>A call that a timer makes during each round, with the number of its calls so far, or null.</summary>
    public (TimeSpan Interval, Func<int, ValueTask> Call)? Background { get; set; }

    /// <summary>Creates a workload that passes a random one of <paramref name="keys"/> to each operation.</summary>
    /// <remarks>Null or false is a cache miss. It fails the workload, because a miss is faster than a hit.</remarks>
    public static Workload Create<TKey, TResult>(TKey[] keys, Func<TKey, ValueTask<TResult>> operation) =>
        new((round, seed) => RunCallerAsync(keys, operation, round, seed));

    /// <summary>Creates a workload of an operation without a result, such as a write.</summary>
    public static Workload CreateWithoutResult<TKey>(TKey[] keys, Func<TKey, ValueTask> operation)
    {
        return Create(keys, key => ToResult(operation(key)));

        static ValueTask<bool> ToResult(ValueTask call) => call.IsCompletedSuccessfully ? new(true) : WaitAsync(call);

        static async ValueTask<bool> WaitAsync(ValueTask call)
        {
            await call;
            return true;
        }
    }

    public async Task<Measurement> MeasureAsync(Round round)
    {
        long allocatedBefore = GC.GetTotalAllocatedBytes(precise: true);
        TimeSpan cpuBefore = Environment.CpuUsage.TotalTime;
        long start = Clock.GetTimestamp();

        Task<List<long>[]> running =
            Task.WhenAll(Enumerable.Range(0, round.Callers).Select(_ => _runCaller(round, ++_seed)));
        if (Background is var (interval, call))
        {
            using var timer = new PeriodicTimer(interval, Clock);
            do await call(_backgroundCalls++);
            while (await timer.WaitForNextTickAsync() && !running.IsCompleted);
        }

        List<long>[] callers = await running;

        TimeSpan elapsed = Clock.GetElapsedTime(start);
        TimeSpan cpu = Environment.CpuUsage.TotalTime - cpuBefore;
        long allocated = GC.GetTotalAllocatedBytes(precise: true) - allocatedBefore;

        long[] batchTicks = [.. callers.SelectMany(ticks => ticks)];
        Array.Sort(batchTicks);
        double p99 = (double)batchTicks[(int)(batchTicks.Length * 0.99)] / Clock.TimestampFrequency;
        long operations = (long)batchTicks.Length * round.BatchSize;
        return new Measurement(operations, elapsed.TotalSeconds, cpu.TotalSeconds, allocated, p99);
    }

    /// <summary>Runs one caller, and returns the duration of each of its batches in timestamp ticks.</summary>
    private static async Task<List<long>> RunCallerAsync<TKey, TResult>(
        TKey[] keys, Func<TKey, ValueTask<TResult>> operation, Round round, uint seed)
    {
        await Task.Yield();
        List<long> batchTicks = [];
        uint random = seed * 2654435761;
        long now = Clock.GetTimestamp();
        long end = now + (long)(round.Duration.TotalSeconds * Clock.TimestampFrequency);
        do
        {
            random = await RunBatchAsync(keys, operation, round.BatchSize, random);
            long batchStart = now;
            now = Clock.GetTimestamp();
            batchTicks.Add(now - batchStart);
        }
        while (now < end);

        return batchTicks;
    }

    /// <summary>Runs <paramref name="count"/> operations, and returns the next state of the random generator.</summary>
    /// <remarks>The loop is a method of its own so that it is called often enough to be fully optimized.</remarks>
    private static async ValueTask<uint> RunBatchAsync<TKey, TResult>(
        TKey[] keys, Func<TKey, ValueTask<TResult>> operation, int count, uint random)
    {
        for (int i = 0; i < count; i++)
        {
            // A linear congruential generator costs far less than the operation; Random does not.
            random = (random * 1664525) + 1013904223;
            TKey key = keys[(random * (ulong)keys.Length) >> 32];
            if (await operation(key) is null or false) throw new InvalidOperationException($"Key {key} is missing.");
        }

        return random;
    }
}
