using System.Text.Json;

namespace Pinyon.MinimalApp;

/// <summary>Starts random calls at a fixed rate on its own thread. A timer would wake the thread pool.</summary>
internal sealed class BackgroundCalls : IDisposable
{
    private readonly ManualResetEventSlim _stopping = new(initialState: false, spinCount: 0);
    private readonly List<Task<Outcome>> _outcomes = [];
    private readonly Thread _thread;

    /// <param name="series">Makes the calls.</param>
    /// <param name="perSecond">The rate at which calls start, whether or not earlier calls have ended.</param>
    /// <param name="calls">The calls to choose from uniformly, such as "read:7".</param>
    public BackgroundCalls(CallSeries series, int perSecond, string[] calls)
    {
        _thread = new Thread(() => Run(series, 1.0 / perSecond, calls)) { Name = "bench calls", IsBackground = true };
        _thread.Start();
    }

    /// <summary>The monotonic clock in seconds. On Linux, the driver's time.monotonic() reads the same clock.</summary>
    private static double Now => (double)TimeProvider.System.GetTimestamp() / TimeProvider.System.TimestampFrequency;

    /// <summary>Stops starting calls, and returns the outcomes as JSON when all calls have ended.</summary>
    public async Task<string> StopAsync()
    {
        _stopping.Set();
        _thread.Join();
        return JsonSerializer.Serialize(await Task.WhenAll(_outcomes), JsonSerializerOptions.Web);
    }

    public void Dispose() => _stopping.Dispose();

    private static async Task<Outcome> ObserveAsync(CallSeries series, string call)
    {
        double start = Now;
        bool waited = false;
        string? error = null;
        try
        {
            Task task = series.CallAsync(call);
            waited = !task.IsCompleted;
            await task;
        }
        catch (Exception exception) when (exception is not ArgumentException)
        {
            error = exception.Message;
        }

        return new Outcome(start, Now - start, waited, error);
    }

    private void Run(CallSeries series, double intervalSeconds, string[] calls)
    {
        var random = new Random(Environment.ProcessId);
        double due = Now + (random.NextDouble() * intervalSeconds);
        while (!_stopping.Wait(TimeSpan.FromSeconds(Math.Max(0, due - Now))))
        {
            _outcomes.Add(ObserveAsync(series, calls[random.Next(calls.Length)]));
            due += intervalSeconds;
        }
    }

    private sealed record Outcome(double Start, double Seconds, bool Waited, string? Error);
}
