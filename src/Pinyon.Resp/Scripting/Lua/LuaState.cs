using System.Numerics;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using static Pinyon.Resp.Scripting.Lua.LuaApi;

namespace Pinyon.Resp.Scripting.Lua;

/// <summary>A Lua interpreter that runs one script at a time, in slices, in the environment of sandbox.lua.</summary>
internal sealed unsafe class LuaState : IDisposable
{
    // Lua raises errors with longjmp, which must never cross a managed frame. A script therefore runs as a coroutine
    // that yields its commands, callbacks return their errors, and the allocator refuses only while Lua code runs.
    // Likewise, an exception that reaches a native frame ends the process, so every callback catches all exceptions.
    //
    // The main stack holds the sandbox's runner, the table of compiled scripts, and the coroutine.

    /// <summary>The memory that a state may use without drawing on the shared budget.</summary>
    public const int UnreservedBytes = 512 << 10;

    /// <summary>The number of comparisons after which one pattern search fails.</summary>
    public const int MaxPatternSteps = 20_000_000;

    /// <summary>
    /// The maximum number of a table's keys outside its sequence. One instruction inserts all of them again when the
    /// table grows, which takes quadratic time if a script has chosen numbers with equal hashes.
    /// </summary>
    public const int MaxHashedKeys = 1 << 16;

    private const int MaxBriefHashedKeys = 1 << 12;
    private const int BytesPerHashedKey = 24;

    /// <summary>The length above which Lua's string library moves a buffer from the stack to the heap.</summary>
    private const int MaxStackBufferBytes = 1024;

    /// <summary>The memory that a brief run may draw on the shared budget.</summary>
    private const int MaxBriefBytes = 1 << 20;

    /// <summary>The total length of the strings that instructions can process between two calls of the hook.</summary>
    private const int StringBytesPerHook = 4 << 20;

    /// <summary>The growth of a buffer that is refused after <see cref="HasOverrun"/>.</summary>
    private const int MinTimedGrowthBytes = 64 << 10;

    private const int RunnerIndex = 1;
    private const int ScriptsIndex = 2;
    private const int SliceInstructions = 100_000;
    private const int MaxCaptures = 32;
    private const int MaxLogBytes = 1024;

    private static readonly TimeSpan SliceTime = TimeSpan.FromMilliseconds(2);
    private static readonly TimeSpan MaxSliceTime = TimeSpan.FromSeconds(1);
    private static readonly nint Library = NativeLibrary.TryLoad(
        LuaApi.Library, typeof(LuaState).Assembly, DllImportSearchPath.AssemblyDirectory, out nint handle) ? handle : 0;

    private readonly MemoryBudget _budget;
    private readonly TimeProvider _time;
    private readonly Action<string> _log;
    private readonly nint _main;
    private FairShare _share;
    private GCHandle _self;
    private Exception? _callbackError;
    private long _usedBytes;
    private long _reservedBytes;
    private bool _isRunningLua;
    private bool _isResumed;
    private bool _isBrief;
    private bool _isInterrupted;
    private bool _hasRefusedTable;
    private bool _isBufferNext;
    private bool _isSuspended;
    private bool _hasFailed;
    private long _sliceStart;
    private TimeSpan _maxSliceTime;
    private long _instructions;
    private int _hookInterval;
    private int _longestString;

    /// <summary>Creates an interpreter. <see cref="IsAvailable"/> must be true.</summary>
    public LuaState(MemoryBudget budget, TimeProvider time, Action<string> log)
    {
        _budget = budget;
        _share = budget.GetShare(FairShare.OnlyToken);
        _time = time;
        _log = log;
        _self = GCHandle.Alloc(this);
        _main = lua_newstate(&OnAllocate, GCHandle.ToIntPtr(_self));
        LoadResource("sandbox.lua");
        lua_pushcclosure(_main, (nint)(delegate* unmanaged<nint, int>)&OnMatch, 0);
        lua_pushcclosure(_main, (nint)(delegate* unmanaged<nint, int>)&OnHash, 0);
        lua_pushcclosure(_main, (nint)(delegate* unmanaged<nint, int>)&OnLog, 0);
        lua_pushcclosure(_main, (nint)(delegate* unmanaged<nint, int>)&OnEncodeJson, 0);
        lua_pushcclosure(_main, (nint)(delegate* unmanaged<nint, int>)&OnDecodeJson, 0);
        lua_pushinteger(_main, BitConverter.ToInt64(RandomNumberGenerator.GetBytes(sizeof(long))));
        lua_pushlightuserdata(_main, 0);
        foreach (string name in (string[])["base", "string", "table", "math", "debug", "coroutine"])
        {
            lua_pushcclosure(_main, NativeLibrary.GetExport(Library, $"luaopen_{name}"), 0);
            Check(lua_pcallk(_main, 0, 1, 0, 0, 0));
        }

        LoadResource("cjson.lua");
        Check(lua_pcallk(_main, lua_gettop(_main) - 1, 1, 0, 0, 0));
        lua_createtable(_main, 0, 0);
        Thread = lua_newthread(_main);
    }

    /// <summary>Whether the native library was found.</summary>
    public static bool IsAvailable => Library != 0;

    /// <summary>The coroutine, whose stack holds a command's arguments or the script's result.</summary>
    public nint Thread { get; private set; }

    /// <summary>The number of values that the script has yielded or returned.</summary>
    public int ValueCount { get; private set; }

    /// <summary>Whether the values that the host has pushed exceed the memory limit.</summary>
    public bool IsOverdrawn => _usedBytes > UnreservedBytes + _reservedBytes;

    public bool IsDisposed => !_self.IsAllocated;

    /// <summary>Whether the last script has ended or yielded, and has left little memory in use.</summary>
    public bool IsReusable => !IsDisposed && !_hasFailed && !_isInterrupted && _reservedBytes == 0 && !IsOverdrawn;

    public bool HasInstructionsLeft => _instructions < SliceInstructions;

    public bool IsSliceOver => !HasInstructionsLeft || _time.GetElapsedTime(_sliceStart) >= SliceTime;

    /// <summary>Whether work that cannot pause has extended the slice for so long that the script must fail.</summary>
    public bool HasOverrun => _time.GetElapsedTime(_sliceStart) >= _maxSliceTime;

    /// <summary>Puts the runner and a script on the coroutine's stack, or returns the compiler's error.</summary>
    /// <param name="script">The script.</param>
    /// <param name="isBrief">
    /// Whether the caller holds key locks or the thread of a connection. The script then fails instead of starting
    /// work that cannot pause and could take longer than a slice.
    /// </param>
    /// <param name="tokenId">The token whose share of the budget the script uses.</param>
    public string? Prepare(Script script, bool isBrief, ulong tokenId = FairShare.OnlyToken)
    {
        _share = _budget.GetShare(tokenId);
        _isBrief = isBrief;
        _longestString = 0;
        if (_isSuspended) ReplaceThread();
        lua_settop(Thread, 0);
        lua_pushvalue(_main, RunnerIndex);
        if (lua_rawgeti(_main, ScriptsIndex, script.Id) == 0)
        {
            lua_settop(_main, -2);
            if (Compile(script) is { } error)
            {
                lua_settop(_main, -2);
                return error;
            }

            lua_pushvalue(_main, -1);
            lua_rawseti(_main, ScriptsIndex, script.Id);
        }

        lua_xmove(_main, Thread, 2);
        return null;
    }

    /// <summary>Starts a time slice, which spans all calls of <see cref="Resume"/> until the next one.</summary>
    /// <param name="remainingTime">The time until the script's time limit, if it has one.</param>
    public void StartSlice(TimeSpan? remainingTime = null)
    {
        long maxTicks = _isBrief ? 0 : (remainingTime ?? MaxSliceTime).Ticks;
        _maxSliceTime = new TimeSpan(Math.Clamp(maxTicks, SliceTime.Ticks, MaxSliceTime.Ticks));
        _sliceStart = _time.GetTimestamp();
        _instructions = 0;
        SetHook();
    }

    /// <summary>Starts or continues the script with values from the top of the coroutine's stack.</summary>
    /// <exception cref="ScriptException">The script has failed in a way that it cannot catch.</exception>
    public LuaStep Resume(int valueCount)
    {
        if (IsOverdrawn || _isInterrupted) throw ScriptException.OutOfMemory();
        _isRunningLua = _isResumed = true;
        int status = lua_resume(Thread, 0, valueCount, out int results);
        _isRunningLua = _isResumed = false;
        _isSuspended = status == Yielded;
        _hasFailed = status is not (0 or Yielded);
        ValueCount = results;
        if (_callbackError is not null) throw ScriptException.CallbackFailed(_callbackError);
        if (_hasRefusedTable) throw ScriptException.TableTooLarge();
        if (_isInterrupted) throw ScriptException.Overrun();
        if (_hasFailed) throw ScriptException.OutOfMemory();
        if (!_isSuspended) return LuaStep.Ended;
        return results == 0 ? LuaStep.Paused : LuaStep.Called;
    }

    /// <summary>Returns whether the script may use that much more memory than it does now.</summary>
    public bool TryReserve(long bytes)
    {
        long missingBytes = _usedBytes + bytes - UnreservedBytes - _reservedBytes;
        if (missingBytes <= 0) return true;
        missingBytes += UnreservedBytes / 4;
        if (_isBrief && _reservedBytes + missingBytes > MaxBriefBytes)
        {
            Interrupt();
            return false;
        }

        bool isReserved = _share.TryReserve(missingBytes, _reservedBytes);

        // Lua answers each refusal with a full collection, which is slow and therefore ends the slice.
        if (isReserved) _reservedBytes += missingBytes;
        else _instructions += SliceInstructions;
        SetHook(isReserved ? null : 1);
        return isReserved;
    }

    public void Dispose()
    {
        if (IsDisposed) return;
        lua_close(_main);
        _self.Free();
        _share.Release(_reservedBytes);
    }

    private static LuaState Of(nint thread)
    {
        _ = lua_getallocf(thread, out nint data);
        return (LuaState)GCHandle.FromIntPtr(data).Target!;
    }

    [UnmanagedCallersOnly]
    private static void* OnAllocate(nint data, void* block, nuint oldSize, nuint newSize)
    {
        var state = (LuaState)GCHandle.FromIntPtr(data).Target!;
        try
        {
            return state.Allocate(block, oldSize, newSize);
        }
        catch (Exception exception)
        {
            state.Fail(exception);
            return null;
        }
    }

    [UnmanagedCallersOnly]
    private static void OnInstructions(nint thread, nint debug) =>
        RunCallback(thread, static (state, caller) => state.CountInstructions(caller));

    [UnmanagedCallersOnly]
    private static int OnMatch(nint thread) => RunCallback(thread, static (state, caller) => state.Match(caller));

    [UnmanagedCallersOnly]
    private static int OnHash(nint thread) => RunCallback(thread, static (state, caller) => state.Hash(caller));

    [UnmanagedCallersOnly]
    private static int OnLog(nint thread) => RunCallback(thread, static (state, caller) => state.Log(caller));

    [UnmanagedCallersOnly]
    private static int OnEncodeJson(nint thread) =>
        RunCallback(thread, static (state, caller) => state.ConvertJson(caller, LuaJsonEncoder.Encode));

    [UnmanagedCallersOnly]
    private static int OnDecodeJson(nint thread) =>
        RunCallback(thread, static (state, caller) => state.ConvertJson(caller, LuaJsonDecoder.Decode));

    // A callback returns the number of results that it has pushed.
    private static int RunCallback(nint thread, Func<LuaState, nint, int> callback)
    {
        LuaState state = Of(thread);
        try
        {
            return callback(state, thread);
        }
        catch (Exception exception)
        {
            state.Fail(exception);
            return 0;
        }
    }

    private void Fail(Exception exception)
    {
        _callbackError ??= exception;
        Interrupt();
    }

    private void* Allocate(void* block, nuint oldSize, nuint newSize)
    {
        if (block is null && RefusesTable(type: oldSize, newSize)) return null;
        if (newSize > int.MaxValue) return null;
        long growth = (long)newSize - (block is null ? 0 : (long)oldSize);

        // No hook runs during a library call, but a call with a long result keeps enlarging its buffer.
        bool enlargesBuffer = block is not null && growth >= MinTimedGrowthBytes;
        if (enlargesBuffer && _isResumed && _isRunningLua && HasOverrun)
        {
            Interrupt();
            return null;
        }

        if (growth > 0 && !TryReserve(growth) && _isRunningLua) return null;
        if (block is null && oldSize == StringType) OnStringAllocated((int)newSize);
        _usedBytes += growth;
        if (newSize > 0) return NativeMemory.Realloc(block, newSize);
        NativeMemory.Free(block);
        return null;
    }

    // Inside a hook, lua_yieldk returns normally.
    private int CountInstructions(nint thread)
    {
        _instructions += _hookInterval;
        if (!IsSliceOver) return 0;
        if (lua_isyieldable(thread) != 0) _ = lua_yieldk(thread, 0, 0, 0);
        else if (_isBrief || _instructions > 10 * SliceInstructions || HasOverrun) Interrupt();
        return 0;
    }

    private int Match(nint thread)
    {
        int maxSteps = _isBrief ? SliceInstructions : MaxPatternSteps;
        ReadOnlySpan<byte> text = GetBytes(thread, 1);
        long position = lua_tointegerx(thread, 3, 0);
        int start = (int)Math.Clamp(position < 0 ? text.Length + position : position - 1, 0, text.Length);
        Span<(int Start, int Length)> captures = stackalloc (int, int)[MaxCaptures];
        var pattern = new LuaPattern(text, GetBytes(thread, 2), captures, maxSteps);
        int end = pattern.Find(ref start, isPlain: lua_toboolean(thread, 4) != 0);

        _instructions += pattern.Steps;
        if (_isBrief && pattern.Steps > maxSteps) Interrupt();
        if (_instructions > SliceInstructions) SetHook(interval: 1);
        captures = captures[..(end < 0 ? 0 : pattern.CaptureCount)];
        long capturedBytes = 0;
        foreach ((_, int length) in captures) capturedBytes += length;
        string? error = pattern.Error ?? (TryReserve(capturedBytes) ? null : "not enough memory");

        int top = lua_gettop(thread);
        _isRunningLua = false;
        if (error is not null || lua_checkstack(thread, MaxCaptures + 2) == 0)
        {
            lua_pushboolean(thread, 0);
            PushBytes(thread, Encoding.UTF8.GetBytes(error ?? "stack overflow"));
        }
        else if (end >= 0)
        {
            lua_pushinteger(thread, start + 1);
            lua_pushinteger(thread, end);
            foreach ((int offset, int length) in captures)
            {
                if (length == LuaPattern.PositionCapture) lua_pushinteger(thread, offset + 1);
                else PushBytes(thread, text.Slice(offset, length));
            }
        }

        _isRunningLua = true;
        return lua_gettop(thread) - top;
    }

    private int Hash(nint thread)
    {
        _isRunningLua = false;
        PushBytes(thread, Encoding.ASCII.GetBytes(Script.ComputeSha(GetBytes(thread, 1))));
        _isRunningLua = true;
        return 1;
    }

    // Returns the converted value, or nil and an error message. The conversion cannot pause, so it is interrupted.
    private int ConvertJson(nint thread, Action<nint, LuaJsonLimits> convert)
    {
        int top = lua_gettop(thread);
        double requestedDepth = lua_tonumberx(thread, 2, 0);
        _isRunningLua = false;
        try
        {
            convert(thread, new LuaJsonLimits(this, requestedDepth));
            return 1;
        }
        catch (LuaJsonException failure)
        {
            if (HasOverrun) Interrupt();
            lua_settop(thread, top);
            lua_pushnil(thread);
            PushBytes(thread, Encoding.UTF8.GetBytes(failure.Message));
            return 2;
        }
        finally
        {
            _isRunningLua = true;
            if (IsSliceOver) SetHook(interval: 1);
        }
    }

    private int Log(nint thread)
    {
        ReadOnlySpan<byte> message = GetBytes(thread, 2);
        _log(Encoding.UTF8.GetString(message[..Math.Min(message.Length, MaxLogBytes)]));
        return 0;
    }

    // A table's hash part is a block without a type, with space for a power of two of keys. A string buffer can have
    // the same size, but follows the userdata that owns it.
    private bool RefusesTable(nuint type, nuint bytes)
    {
        if (type == UserdataType) _isBufferNext = true;
        if (type != 0 || bytes <= MaxStackBufferBytes) return false;
        bool isBuffer = _isBufferNext;
        _isBufferNext = false;
        (ulong keys, ulong rest) = Math.DivRem((ulong)bytes, BytesPerHashedKey);
        if (isBuffer || !_isRunningLua || rest != 0 || !BitOperations.IsPow2(keys)) return false;
        if (keys <= (ulong)(_isBrief ? MaxBriefHashedKeys : MaxHashedKeys)) return false;

        _hasRefusedTable = true;
        Interrupt();
        return true;
    }

    // Leaves the coroutine of an abandoned script to Lua's garbage collector. The old coroutine must stay on the stack
    // while the new one is allocated, because the allocator can set its hook.
    private void ReplaceThread()
    {
        Thread = lua_newthread(_main);
        lua_copy(_main, -1, -2);
        lua_settop(_main, -2);
        _isSuspended = false;
    }

    private void OnStringAllocated(int bytes)
    {
        if (bytes <= _longestString) return;
        _longestString = bytes;
        if (GetHookInterval() < _hookInterval) SetHook();
    }

    // One instruction can process a whole string, table or stack, so the clock is read more often if they can be large.
    private int GetHookInterval() =>
        Math.Clamp(StringBytesPerHook / Math.Max(_longestString, 1), 1, _reservedBytes == 0 ? 200 : 20);

    private void SetHook(int? interval = null)
    {
        if (_isInterrupted || Thread == 0) return;
        _hookInterval = interval ?? GetHookInterval();
        delegate* unmanaged<nint, nint, void> hook = &OnInstructions;
        lua_sethook(Thread, (nint)hook, CountHook, _hookInterval);
    }

    // Makes the native lua_error the hook. Every further instruction fails, so the script cannot catch the error.
    private void Interrupt()
    {
        _isInterrupted = true;
        if (Thread != 0) lua_sethook(Thread, NativeLibrary.GetExport(Library, "lua_error"), CountHook, 1);
    }

    // Pushes the compiled script, or pushes nothing and returns an error.
    private string? Compile(Script script)
    {
        if (script.FindError() is { } refusal) return refusal;
        byte[] code = script.Code;
        _isRunningLua = true;
        int status = Load(code, "@user_script"u8);
        _isRunningLua = false;
        if (status == 0) return null;

        string error = Encoding.UTF8.GetString(GetBytes(_main, -1));
        lua_settop(_main, -2);
        return $"ERR Error compiling script (new function): {error}";
    }

    // The mode "t" refuses binary chunks. UTF-8 literals end with a zero byte.
    private int Load(ReadOnlySpan<byte> code, ReadOnlySpan<byte> name)
    {
        fixed (byte* chunkName = name, mode = "t"u8) return luaL_loadbufferx(_main, code, code.Length, chunkName, mode);
    }

    private void LoadResource(string name)
    {
        using Stream resource = typeof(LuaState).Assembly.GetManifestResourceStream(name)!;
        byte[] code = new byte[resource.Length];
        resource.ReadExactly(code);
        Check(Load(code, "=library"u8));
    }

    private void Check(int status)
    {
        if (status != 0) throw new InvalidOperationException(Encoding.UTF8.GetString(GetBytes(_main, -1)));
    }
}

/// <summary>The reason why a script has stopped running.</summary>
internal enum LuaStep
{
    /// <summary>The script has used up its time slice.</summary>
    Paused,

    /// <summary>The script waits for the reply to a command.</summary>
    Called,

    /// <summary>The script has returned or failed.</summary>
    Ended,
}
