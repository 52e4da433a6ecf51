using System.Diagnostics;
using Microsoft.Extensions.Logging;
using Pinyon.Cluster;
using Pinyon.Observation;

namespace Pinyon.Handoff;

/// <summary>
/// Runs background work on demand, and retries with exponential backoff while the work makes no progress.
/// </summary>
/// <param name="views">The loop stops when this publisher is disposed.</param>
/// <param name="logger">Logs exceptions from the work, which is then retried after a delay.</param>
/// <param name="longestPause">The maximum retry delay. The delay starts at 50 ms and doubles up to this value.</param>
internal sealed class WorkLoop(ViewPublisher views, ILogger logger, TimeSpan longestPause)
{
    private static readonly TimeSpan ShortestPause = TimeSpan.FromMilliseconds(50);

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
    public void Wake(Func<Task<WorkRound>> work)
    {
        lock (_lock)
        {
            _isWoken = true;
            if (_isRunning) return;
            _isRunning = true;
            _running = RunAsync(work);
        }
    }

    private async Task RunAsync(Func<Task<WorkRound>> work)
    {
        Activity.Current = null; // This background loop must not become part of the trace of the request that woke it.
        await Task.Yield();
        TimeSpan pause = ShortestPause;
        while (!views.IsEnded)
        {
            _isWoken = false;
            WorkRound round = await WorkAsync(work);
            if (round is WorkRound.Over && IsIdle()) return;
            if (round is not WorkRound.Later)
            {
                pause = ShortestPause;
                continue;
            }

            for (TimeSpan waited = default; waited < pause && !_isWoken; waited += ShortestPause)
            {
                await views.DelayAsync(ShortestPause);
            }

            pause = 2 * pause < longestPause ? 2 * pause : longestPause;
        }
    }

    private async Task<WorkRound> WorkAsync(Func<Task<WorkRound>> work)
    {
        try
        {
            return await work();
        }
        catch (ObjectDisposedException)
        {
            return WorkRound.Over; // The node has shut down.
        }
        catch (Exception fault)
        {
            NodeLog.ChangeFailed(logger, fault);
            return WorkRound.Later;
        }
    }

    private bool IsIdle()
    {
        lock (_lock)
        {
            _isRunning = _isWoken;
            return !_isRunning;
        }
    }
}
