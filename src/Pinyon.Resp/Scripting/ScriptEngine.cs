using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.Scripting.Lua;

namespace Pinyon.Resp.Scripting;

/// <summary>The interpreters of a node, and the limits that its scripts share.</summary>
internal sealed partial class ScriptEngine(RespServer server) : IDisposable
{
    /// <summary>The number of scripts that may be between two time slices. Further scripts wait.</summary>
    public const int MaxRunning = 16;

    private const int MaxIdleStates = 8;

    private static readonly TimeSpan LogInterval = TimeSpan.FromMilliseconds(100);

    private static readonly int Processors = Math.Max(Environment.ProcessorCount / 2, 1);

    private readonly Stack<LuaState> _idle = [];
    private readonly MemoryBudget _turns = new(Processors, server.Time);
    private readonly MemoryBudget _computePermits = new(Processors, server.Time);

    /// <summary>Replaces the compute permits if there are several tokens, so that one permit is not all.</summary>
    private readonly MemoryBudget _tokenComputePermits = new(2 * Processors, server.Time);
    private readonly OrderedLock _lock = new(LockRank.Scripts);
    private readonly ILogger _logger = server.Logger;
    private long? _lastLogAt;
    private bool _isDisposed;

    public RespServer Server => server;

    /// <summary>The scripts that SCRIPT KILL can stop. The values are unused.</summary>
    public ConcurrentDictionary<ScriptSupervisor, bool> Running { get; } = [];

    public IKeyspaceObserver? Observer { get; } = server.Features.GetRequired<RespProcedure>().Observer;

    public MemoryBudget CollectionBudget { get; } = server.Features.GetRequired<RespProcedure>().CollectionBudget;

    /// <summary>The memory of all interpreters, beyond their <see cref="LuaLimiter.UnreservedBytes"/>.</summary>
    public MemoryBudget Memory { get; } =
        new(server.Options.MaxScriptBytes, parent: server.Node.Api.RequestMemory, share: 1.0 / 16);

    /// <summary>The permits of the scripts that <see cref="MaxRunning"/> counts.</summary>
    public MemoryBudget Permits { get; } = new(MaxRunning, server.Time);

    /// <summary>The <see cref="LuaLimiter.UnreservedBytes"/> of scripts that have given back their permit.</summary>
    public MemoryBudget WaitingMemory { get; } =
        new(server.Options.MaxScriptBytes / 2, parent: server.Node.Api.RequestMemory, share: 0);

    /// <summary>
    /// Returns the permits of a token's scripts that compute for a long time. If more of them shared the processors,
    /// all could reach their time limit together.
    /// </summary>
    public FairShare GetComputePermits(ulong tokenId) =>
        (tokenId == FairShare.OnlyToken ? _computePermits : _tokenComputePermits).GetShare(tokenId);

    /// <summary>
    /// Runs work that can take longer than a time slice. The work leaves the caller's thread, and all such work uses at
    /// most half of the processors, so that the thread pool keeps serving other clients and members.
    /// </summary>
    public async ValueTask<T> RunInTurnAsync<T>(ulong tokenId, Func<T> work)
    {
        await IoThread.LeaveAsync();
        FairShare turns = _turns.GetShare(tokenId);
        await turns.WaitAsync(1, TimeSpan.MaxValue);
        try
        {
            return work();
        }
        finally
        {
            turns.Release(1);
        }
    }

    /// <exception cref="ScriptException">Lua's native library is missing.</exception>
    public LuaState Rent()
    {
        using (_lock.Enter())
        {
            if (_idle.TryPop(out LuaState? state)) return state;
        }

        return LuaState.IsAvailable
            ? new LuaState(Memory, server.Time, Log)
            : throw new ScriptException(
                "ERR Scripts are unavailable: the node could not load the library lua54, which belongs in the "
                    + "directory of pinyon-server");
    }

    public void Return(LuaState state)
    {
        using (_lock.Enter())
        {
            if (state.IsReusable && _idle.Count < MaxIdleStates && !_isDisposed)
            {
                _idle.Push(state);
                return;
            }
        }

        state.Dispose();
    }

    /// <summary>Returns the compiler's error for a script, or null if the script is valid.</summary>
    public ValueTask<string?> FindSyntaxErrorAsync(Script script, ulong tokenId) => RunInTurnAsync(tokenId, () =>
    {
        LuaState state = Rent();
        string? error = state.Prepare(script, isBrief: false, tokenId);
        Return(state);
        return error;
    });

    public void Dispose()
    {
        using (_lock.Enter())
        {
            _isDisposed = true;
            while (_idle.TryPop(out LuaState? state)) state.Dispose();
        }
    }

    [LoggerMessage(20, LogLevel.Information, "A script has logged: {Message}")]
    private static partial void LogMessage(ILogger logger, string message);

    // Drops messages that follow each other too closely, so that a loop cannot flood the log.
    private void Log(string message)
    {
        using (_lock.Enter())
        {
            if (_lastLogAt is { } last && server.Time.GetElapsedTime(last) < LogInterval) return;
            _lastLogAt = server.Time.GetTimestamp();
        }

        string line = message.ReplaceLineEndings(" ");
        LogMessage(_logger, line);
    }
}
