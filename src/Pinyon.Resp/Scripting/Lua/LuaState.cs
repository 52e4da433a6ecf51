using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using static Pinyon.Resp.Scripting.Lua.LuaApi;

namespace Pinyon.Resp.Scripting.Lua;

/// <summary>A Lua interpreter that runs one script at a time, in slices, in the environment of sandbox.lua.</summary>
internal sealed unsafe class LuaState : IDisposable
{
    // Lua raises errors with longjmp, which must never cross a managed frame. A script therefore runs as a coroutine
    // that yields its commands, LuaCallbacks returns its errors, and LuaLimiter refuses memory only to Lua's own code.
    //
    // The main stack holds the sandbox's runner, the table of compiled scripts, and the coroutine.

    private const int RunnerIndex = 1;
    private const int ScriptsIndex = 2;

    private readonly nint _main;

    /// <summary>The handle through which native code finds the <see cref="LuaCallbacks"/>.</summary>
    private GCHandle _callbacks;

    /// <summary>The last result of <c>lua_resume</c> for the coroutine: 0, <see cref="Yielded"/> or an error.</summary>
    private int _status;

    /// <summary>Creates an interpreter. <see cref="IsAvailable"/> must be true.</summary>
    public LuaState(MemoryBudget budget, TimeProvider time, Action<string> log)
    {
        Limiter = new LuaLimiter(budget, time, LuaCallbacks.InstructionHook);
        _callbacks = GCHandle.Alloc(new LuaCallbacks(Limiter, log));
        _main = lua_newstate(&LuaCallbacks.OnAllocate, GCHandle.ToIntPtr(_callbacks));
        LoadResource("sandbox.lua");
        LuaCallbacks.PushFunctions(_main);
        lua_pushinteger(_main, BitConverter.ToInt64(RandomNumberGenerator.GetBytes(sizeof(long))));
        lua_pushlightuserdata(_main, 0);
        foreach (string name in (string[])["base", "string", "table", "math", "debug", "coroutine"])
        {
            lua_pushcclosure(_main, NativeLibrary.GetExport(LibraryHandle, $"luaopen_{name}"), 0);
            Check(lua_pcallk(_main, 0, 1, 0, 0, 0));
        }

        LoadResource("cjson.lua");
        Check(lua_pcallk(_main, lua_gettop(_main) - 1, 1, 0, 0, 0));
        lua_createtable(_main, 0, 0);
        Limiter.Thread = lua_newthread(_main);
    }

    /// <summary>Whether the native library was found.</summary>
    public static bool IsAvailable => LibraryHandle != 0;

    /// <summary>The coroutine, whose stack holds a command's arguments or the script's result.</summary>
    public nint Thread => Limiter.Thread;

    public LuaLimiter Limiter { get; }

    /// <summary>The number of values that the script has yielded or returned.</summary>
    public int ValueCount { get; private set; }

    public bool IsDisposed => !_callbacks.IsAllocated;

    /// <summary>Whether the last script has ended or yielded, and has left little memory in use.</summary>
    public bool IsReusable => !IsDisposed && !HasFailed && Limiter.IsReusable;

    private bool HasFailed => _status is not (0 or Yielded);

    /// <summary>Puts the runner and a script on the coroutine's stack, or returns the compiler's error.</summary>
    /// <param name="script">The script.</param>
    /// <param name="isBrief">
    /// Whether the caller holds key locks or the thread of a connection. The script then fails instead of starting
    /// work that cannot pause and could take longer than a slice.
    /// </param>
    /// <param name="tokenId">The token whose share of the budget the script uses.</param>
    public string? Prepare(Script script, bool isBrief, ulong tokenId = FairShare.OnlyToken)
    {
        Limiter.StartScript(isBrief, tokenId);
        if (_status == Yielded) ReplaceThread();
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

    /// <summary>Starts or continues the script with values from the top of the coroutine's stack.</summary>
    /// <exception cref="ScriptException">The script has failed in a way that it cannot catch.</exception>
    public LuaStep Resume(int valueCount)
    {
        if (Limiter.IsOverdrawn || Limiter.IsInterrupted) throw ScriptException.OutOfMemory();
        Limiter.Running = LuaCode.Script;
        _status = lua_resume(Thread, 0, valueCount, out int results);
        Limiter.Running = LuaCode.Host;
        ValueCount = results;
        Limiter.ThrowIfInterrupted();
        if (HasFailed) throw ScriptException.OutOfMemory();
        if (_status != Yielded) return LuaStep.Ended;
        return results == 0 ? LuaStep.Paused : LuaStep.Called;
    }

    public void Dispose()
    {
        if (IsDisposed) return;
        lua_close(_main);
        _callbacks.Free();
        Limiter.ReleaseMemory();
    }

    // Leaves the coroutine of an abandoned script to Lua's garbage collector. The old coroutine must stay on the stack
    // while the new one is allocated, because the allocator can set its hook.
    private void ReplaceThread()
    {
        Limiter.Thread = lua_newthread(_main);
        lua_copy(_main, -1, -2);
        lua_settop(_main, -2);
        _status = 0;
    }

    // Pushes the compiled script, or pushes nothing and returns an error.
    private string? Compile(Script script)
    {
        if (script.FindError() is { } refusal) return refusal;
        byte[] code = script.Code;
        Limiter.Running = LuaCode.Compiler;
        int status = Load(code, "@user_script"u8);
        Limiter.Running = LuaCode.Host;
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
