using System.Threading.Channels;
using Microsoft.Extensions.Time.Testing;

namespace Pinyon.Cli.Tests;

/// <summary>A fake clock that a test advances only when the command is known to wait.</summary>
internal sealed class SteppedTime() : FakeTimeProvider(System.GetUtcNow())
{
    private readonly Channel<TimeSpan> _timers = Channel.CreateUnbounded<TimeSpan>();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        ITimer timer = base.CreateTimer(callback, state, dueTime, period);
        _timers.Writer.TryWrite(dueTime);
        return timer;
    }

    /// <summary>Waits until a timer with this duration has been started, and then lets the duration pass.</summary>
    public async Task PassAsync(double seconds)
    {
        var duration = TimeSpan.FromSeconds(seconds);
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(30));
        await foreach (TimeSpan started in _timers.Reader.ReadAllAsync(timeout.Token))
        {
            if (started == duration) break;
        }

        Advance(duration);
    }
}
