using Pinyon.Resp.Connections;
using Pinyon.Resp.Scripting.Lua;

namespace Pinyon.Resp.Scripting;

/// <summary>
/// Watches a script that runs for several time slices: stops it at its time limit or after SCRIPT KILL, and lets it
/// pause now and then.
/// </summary>
internal sealed class ScriptSupervisor : IDisposable
{
    /// <summary>The number of time slices after which a script leaves its processor idle for a millisecond.</summary>
    private const int SlicesPerPause = 16;

    /// <summary>The same for a script whose commands end its slices early.</summary>
    private const int StepsPerPause = 1024;

    private readonly RespServer _server;
    private readonly ScriptEngine? _engine;
    private long _startedAt;
    private int _steps;
    private volatile bool _isKilled;

    public ScriptSupervisor(RespServer server)
    {
        _server = server;
        _startedAt = server.Time.GetTimestamp();
        _engine = server.Features.Get<ScriptEngine>();
        _engine?.Running.TryAdd(this, true);
    }

    public TimeSpan RemainingTime => _server.Options.ScriptTimeout - _server.Time.GetElapsedTime(_startedAt);

    /// <summary>The number of time slices that the script has used up.</summary>
    public int UsedSlices { get; private set; }

    /// <summary>Stops the script after its current time slice.</summary>
    public void Kill() => _isKilled = true;

    /// <summary>Waits for a lock or a permit. The wait does not count against the time limit.</summary>
    public async ValueTask WaitAsync(ValueTask wait)
    {
        long waitStartedAt = _server.Time.GetTimestamp();
        await wait;
        _startedAt += _server.Time.GetTimestamp() - waitStartedAt;
    }

    /// <param name="advice">What to do about the time limit, or null.</param>
    /// <exception cref="ScriptException">The script was killed, or has reached its time limit.</exception>
    public void ThrowIfStopped(string? advice = null)
    {
        if (_isKilled) throw new ScriptException("ERR Script killed by user with SCRIPT KILL...");
        if (RemainingTime > TimeSpan.Zero) return;
        double limit = _server.Options.ScriptTimeout.TotalMilliseconds;
        string error = $"ERR Script killed: it has exceeded {limit:F0} ms";
        throw new ScriptException(advice is null ? error : $"{error}. {advice}");
    }

    /// <summary>Counts the end of a time slice, and pauses if that is due.</summary>
    public Task PaceAsync(LuaStep step)
    {
        bool isDue = step is LuaStep.Paused ? ++UsedSlices % SlicesPerPause == 0 : ++_steps % StepsPerPause == 0;
        return isDue ? Task.Delay(TimeSpan.FromMilliseconds(1), _server.Time, default) : Task.CompletedTask;
    }

    public void Dispose() => _engine?.Running.TryRemove(this, out _);
}
