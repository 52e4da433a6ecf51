using Pinyon.Procedures;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.Scripting.Lua;

namespace Pinyon.Resp.Scripting;

/// <summary>One attempt to run a script. It checks all commands, and executes those on local keys.</summary>
internal sealed class ScriptRun : IDisposable
{
    /// <summary>
    /// The number of commands beyond which a script in a sharded database fails. Each can be a round trip, and a single
    /// node has the same limit, so that no script breaks when a second node joins.
    /// </summary>
    public const int MaxShardedCommands = 2_000;

    private const string NotAllowed = "ERR This Redis command is not allowed from script";

    /// <summary>Allows only buffers that need no reservation.</summary>
    private static readonly MemoryBudget SmallBuffers = new(0);

    /// <summary>A run at the owner ends on the thread on which it began, so those runs share their buffers.</summary>
    [ThreadStatic]
    private static Buffers? _briefBuffers;

    private readonly ScriptEngine _engine;
    private readonly ScriptCall _call;
    private readonly ProcedureContext? _store;
    private readonly LuaState _state;
    private readonly LuaValues _values;
    private readonly RespWriter _command;
    private readonly CommandParser _parser;
    private FairShare? _waitingMemory;
    private int _pushedValues;

    /// <param name="engine">Provides the interpreter.</param>
    /// <param name="call">The script and its keys.</param>
    /// <param name="arguments">The client's command.</param>
    /// <param name="store">
    /// The locked keys at their owner, or null if all commands with keys need routing. At the owner, the run gives up
    /// instead of doing slow work or using large buffers.
    /// </param>
    /// <exception cref="ScriptException">The script cannot be compiled.</exception>
    public ScriptRun(ScriptEngine engine, ScriptCall call, CommandArguments arguments, ProcedureContext? store)
    {
        bool isBrief = store is not null;
        Buffers buffers = isBrief ? _briefBuffers ??= new(SmallBuffers) : new(engine.Server.Buffers);
        Invariant.Assert(buffers.Command.Length + buffers.Reply.Length == 0, "One run at a time uses the buffers.");
        _engine = engine;
        _call = call;
        _store = store;
        if (store is not null) Writes = buffers.Writes ??= BufferedView.CreateReusable();
        Writes?.Attach(store!);
        _command = buffers.Command;
        _parser = buffers.Parser;
        Reply = buffers.Reply;
        _state = engine.Rent();
        if (_state.Prepare(call.Script, isBrief, call.TokenId) is { } error)
        {
            engine.Return(_state);
            throw new ScriptException(error);
        }

        int firstArgument = ScriptCall.FirstKeyIndex + call.Keys.Length;
        _values = new LuaValues(_state);
        _values.PushArguments(arguments, ScriptCall.FirstKeyIndex, call.Keys.Length);
        _values.PushArguments(arguments, firstArgument, arguments.Count - firstArgument);
        _pushedValues = 3;
    }

    /// <summary>The command that the caller must execute after <see cref="LuaStep.Called"/>.</summary>
    public (Command Row, StoredCommand Call) Pending { get; private set; }

    /// <summary>Receives the reply to the <see cref="Pending"/> command.</summary>
    public RespWriter Reply { get; }

    /// <summary>The encoded result, after <see cref="LuaStep.Ended"/>.</summary>
    public ReadOnlyMemory<byte> Result { get; private set; }

    /// <summary>The uncommitted writes of a run at the owner.</summary>
    public BufferedView? Writes { get; }

    public bool HasInstructionsLeft => _state.Limiter.HasInstructionsLeft;

    /// <summary>The number of valid commands so far, without those that the run answers itself.</summary>
    public int CommandCount { get; private set; }

    /// <summary>Whether a run at the owner has used a key that the script does not declare.</summary>
    public bool HasUsedUndeclaredKeys { get; private set; }

    /// <summary>Whether <see cref="ContinueWithoutPermit"/> has freed the interpreter.</summary>
    public bool IsDiscarded => _state.IsDisposed;

    /// <summary>Reserves the memory that the script's permit has covered, or else frees the interpreter.</summary>
    public void ContinueWithoutPermit()
    {
        if (_waitingMemory is not null) return;
        FairShare share = _engine.WaitingMemory.GetShare(_call.TokenId);
        if (share.TryReserve(LuaLimiter.UnreservedBytes)) _waitingMemory = share;
        else _state.Dispose();
    }

    /// <summary>Runs the script for one time slice, or until it ends or calls a command that needs routing.</summary>
    /// <param name="remainingTime">The time until the script's time limit, if it has one.</param>
    /// <exception cref="ScriptException">The script has exceeded a limit.</exception>
    /// <exception cref="BufferLimitException">A command or its reply does not fit into the budget.</exception>
    public LuaStep RunSlice(TimeSpan? remainingTime = null)
    {
        _state.Limiter.StartSlice(remainingTime);
        return ContinueSlice();
    }

    /// <summary>Uses the rest of the time slice, after the caller has executed the pending command at once.</summary>
    /// <inheritdoc cref="RunSlice" path="/exception"/>
    public LuaStep ContinueSlice()
    {
        while (true)
        {
            if (Reply.Length > 0)
            {
                _values.PushReply(Reply.WrittenSpan);
                _pushedValues = 2;
                Reply.Truncate(0);
                if (_state.Limiter.IsSliceOver) return LuaStep.Paused;
            }

            LuaStep step = _state.Resume(_pushedValues);
            _pushedValues = 0;
            if (step is LuaStep.Ended) Result = EncodeResult();
            if (step is not LuaStep.Called || !TryExecute()) return step;
        }
    }

    public void Dispose()
    {
        _command.Clear();
        Reply.Clear();
        _parser.Reset();
        _parser.Trim();
        Writes?.Clear();
        _engine.Return(_state);
        _waitingMemory?.Release(LuaLimiter.UnreservedBytes);
    }

    private static bool IsAllowed(Command command) => command is DataCommand || command.Name
        is "time" or "ping" or "echo" or "publish" or "spublish"
        or "scan" or "keys" or "randomkey" or "dbsize" or "flushdb" or "flushall";

    private static string DescribeUnresolved(Command? command, string name) => command switch
    {
        null when RedisCommandNames.Contains(name) => $"{NotAllowed}, because Pinyon does not support it",
        null => "ERR Unknown Redis command called from script",
        _ when IsAllowed(command) => "ERR Wrong number of args calling Redis command from script",
        _ => NotAllowed,
    };

    private ReadOnlyMemory<byte> EncodeResult()
    {
        Reply.Protocol = _call.Protocol;
        _values.WriteResult(Reply, _call.Script.Sha);
        return Reply.Detach();
    }

    private bool TryExecute()
    {
        _command.Truncate(0);
        string? error = _values.TakeCommand(_command, out RespProtocol protocol);
        Reply.Protocol = protocol;
        CommandArguments arguments = default;
        Command? command = null;
        if (error is null) error = Resolve(out command, out arguments);
        if (error is not null)
        {
            Reply.WriteError(error);
        }
        else if (Writes is not null && command is DataCommand data && TryLockKeys(data, arguments))
        {
            CommandCount++;
            Execute(data, arguments, Writes);
        }
        else if (command!.Name is "time")
        {
            WriteTime();
        }
        else if (command.Name is "ping" or "echo" && arguments.Count <= 2)
        {
            if (arguments.Count == 1) Reply.WriteSimpleString("PONG"u8);
            else Reply.WriteBulkString(arguments[1]);
        }
        else
        {
            CommandCount++;
            Pending = (command, arguments.Store(_command.Buffer));
            return false;
        }

        return true;
    }

    // Parses the script's command, and returns an error if the script may not run it.
    private string? Resolve(out Command? command, out CommandArguments arguments)
    {
        RespOptions options = _engine.Server.Options;
        command = null;
        _parser.Reset();
        _parser.Limits = new CommandLimits(options.MaxArguments, options.MaxCommandBytes);
        if (_parser.Parse(_command.WrittenSpan, out arguments, out _) is not ParseStatus.Complete) return _parser.Error;

        CommandTable commands = _engine.Server.Commands;
        command = commands.Resolve(arguments, out _);
        if (command is null) return DescribeUnresolved(commands.Find(arguments[0]), arguments.Quote(0));
        if (!IsAllowed(command)) return NotAllowed;
        RespPermissions required = command.GetPermissions(arguments);
        if (_call.IsReadOnly && required.HasFlag(RespPermissions.Write))
        {
            return "ERR Write commands are not allowed from read-only scripts.";
        }

        return _call.Permissions.HasFlag(required)
            ? (command as DataCommand)?.FindKeyError(arguments, options)
            : $"NOPERM this user has no permissions to run the '{command.Name}' command";
    }

    private bool TryLockKeys(DataCommand command, CommandArguments arguments)
    {
        for (int i = command.CountKeys(arguments) - 1; i >= 0; i--)
        {
            ReadOnlySpan<byte> key = command.GetKey(arguments, i);
            if (_call.Declares(key)) continue;
            HasUsedUndeclaredKeys = true;
            if (_call.IsConfined || !_store!.TryUse(key)) return false;
        }

        return CommandCount < MaxShardedCommands && command.FindSessionHandler(arguments) is null;
    }

    private void Execute(DataCommand command, CommandArguments arguments, BufferedView view)
    {
        try
        {
            var keyspace = new Keyspace(
                view,
                _engine.Server.Node.Api.UnixClock,
                _engine.Observer,
                view.MaxResultLength,
                _engine.CollectionBudget);
            command.Handler(arguments, keyspace, Reply);
        }
        catch (CacheException exception)
        {
            Reply.Truncate(0);
            Reply.WriteError(FailureErrors.ToError(exception));
        }
    }

    private void WriteTime()
    {
        long ticks = _engine.Server.Time.GetUtcNow().UtcTicks - DateTimeOffset.UnixEpoch.UtcTicks;
        Reply.WriteArrayHeader(2);
        Reply.WriteBulkString(ticks / TimeSpan.TicksPerSecond);
        Reply.WriteBulkString(ticks % TimeSpan.TicksPerSecond / TimeSpan.TicksPerMicrosecond);
    }

    private sealed class Buffers(MemoryBudget budget)
    {
        public RespWriter Command { get; } = new(budget: budget);

        public RespWriter Reply { get; } = new(budget: budget);

        public CommandParser Parser { get; } = new();

        public BufferedView? Writes { get; set; }
    }
}
