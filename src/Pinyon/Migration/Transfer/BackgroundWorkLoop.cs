using System.Diagnostics;
using Microsoft.Extensions.Logging;
using Pinyon.Cluster;
using Pinyon.Diagnostics;

namespace Pinyon.Migration.Transfer;

/// <summary>
/// Runs background work on demand, and retries with exponential backoff while the work makes no progress.
/// </summary>
/// <param name="views">The loop stops when this publisher is disposed.</param>
/// <param name="logger">Logs exceptions from the work, which is then retried after a delay.</param>
/// <param name="maxDelay">The maximum retry delay. The delay starts at 50 ms and doubles up to this value.</param>
internal sealed class BackgroundWorkLoop(ViewPublisher views, ILogger logger, TimeSpan maxDelay)
{
    private static readonly TimeSpan MinDelay = TimeSpan.FromMilliseconds(50);

    private readonly Lock _lock = new();
    private Task _running = Task.CompletedTask;
    private bool _isRunning;
    private volatile bool _isWoken;

    /// <summary>
    /// A task that completes when the loop is idle: a round has found no work, and <see cref="Wake"/> has not been
    /// called since that round started.
    /// </summary>
    public Task WhenIdle
    {
        get
        {
            lock (_lock) return _running;
        }
    }

    /// <summary>
    /// Starts the loop if it is idle. Otherwise makes it run another round without waiting for the retry delay.
    /// </summary>
    /// <param name="work">Runs one round of the work. Every call must pass the same operation.</param>
    public void Wake(Func<Task<WorkRoundResult>> work)
    {
        lock (_lock)
        {
            _isWoken = true;
            if (_isRunning) return;
            _isRunning = true;
            _running = RunAsync(work);
        }
    }

    private async Task RunAsync(Func<Task<WorkRoundResult>> work)
    {
        Activity.Current = null; // This background loop must not become part of the trace of the request that woke it.
        await Task.Yield();
        TimeSpan delay = MinDelay;
        while (!views.IsDisposed)
        {
            _isWoken = false;
            WorkRoundResult round = await RunRoundAsync(work);
            if (round is WorkRoundResult.Done && TryStop()) return;
            if (round is not WorkRoundResult.RetryLater)
            {
                delay = MinDelay;
                continue;
            }

            for (TimeSpan waited = default; waited < delay && !_isWoken; waited += MinDelay)
            {
                await views.DelayAsync(MinDelay);
            }

            delay = 2 * delay < maxDelay ? 2 * delay : maxDelay;
        }
    }

    private async Task<WorkRoundResult> RunRoundAsync(Func<Task<WorkRoundResult>> work)
    {
        try
        {
            return await work();
        }
        catch (ObjectDisposedException)
        {
            return WorkRoundResult.Done; // The node has shut down.
        }
        catch (Exception exception)
        {
            NodeLog.ViewChangeFailed(logger, exception);
            return WorkRoundResult.RetryLater;
        }
    }

    private bool TryStop()
    {
        lock (_lock)
        {
            _isRunning = _isWoken;
            return !_isRunning;
        }
    }
}
