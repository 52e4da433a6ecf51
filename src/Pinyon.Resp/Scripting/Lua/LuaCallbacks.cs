using System.Runtime.InteropServices;
using System.Text;
using static Pinyon.Resp.Scripting.Lua.LuaApi;

namespace Pinyon.Resp.Scripting.Lua;

/// <summary>
/// The managed code that one native interpreter calls: its allocator, its instruction hook, and the functions that
/// sandbox.lua imports. An exception that reaches a native frame ends the process, so every entry point catches all
/// exceptions, and interrupts the script.
/// </summary>
internal sealed unsafe class LuaCallbacks(LuaLimiter limiter, Action<string> log)
{
    /// <summary>The number of comparisons after which one pattern search fails.</summary>
    public const int MaxPatternSteps = 20_000_000;

    private const int MaxCaptures = 32;
    private const int MaxLogBytes = 1024;

    /// <summary>The entry point for <c>lua_sethook</c>.</summary>
    public static nint InstructionHook => (nint)(delegate* unmanaged<nint, nint, void>)&OnInstructions;

    private LuaLimiter Limiter => limiter;

    /// <summary>Pushes the functions that sandbox.lua imports, in the order of its arguments.</summary>
    public static void PushFunctions(nint state)
    {
        delegate* unmanaged<nint, int>[] functions = [&OnMatch, &OnHash, &OnLog, &OnEncodeJson, &OnDecodeJson];
        foreach (delegate* unmanaged<nint, int> function in functions) lua_pushcclosure(state, (nint)function, 0);
    }

    /// <summary>Implements <c>lua_Alloc</c>. <paramref name="data"/> is the handle of the callbacks.</summary>
    [UnmanagedCallersOnly]
    public static void* OnAllocate(nint data, void* block, nuint oldSize, nuint newSize)
    {
        LuaLimiter limiter = FromHandle(data).Limiter;
        try
        {
            if (!limiter.TryResize(isNew: block is null, oldSize, newSize)) return null;
            if (newSize > 0) return NativeMemory.Realloc(block, newSize);
            NativeMemory.Free(block);
        }
        catch (Exception exception)
        {
            limiter.Interrupt(exception);
        }

        return null;
    }

    [UnmanagedCallersOnly]
    private static void OnInstructions(nint thread, nint debug) =>
        Run(thread, static (self, caller) => self.Limiter.CountInstructions(caller));

    [UnmanagedCallersOnly]
    private static int OnMatch(nint thread) => Run(thread, static (self, caller) => self.Match(caller));

    [UnmanagedCallersOnly]
    private static int OnHash(nint thread) => Run(thread, static (_, caller) => Hash(caller));

    [UnmanagedCallersOnly]
    private static int OnLog(nint thread) => Run(thread, static (self, caller) => self.Log(caller));

    [UnmanagedCallersOnly]
    private static int OnEncodeJson(nint thread) =>
        Run(thread, static (self, caller) => self.ConvertJson(caller, LuaJsonEncoder.Encode));

    [UnmanagedCallersOnly]
    private static int OnDecodeJson(nint thread) =>
        Run(thread, static (self, caller) => self.ConvertJson(caller, LuaJsonDecoder.Decode));

    private static LuaCallbacks FromHandle(nint data) => (LuaCallbacks)GCHandle.FromIntPtr(data).Target!;

    // Runs a callback of a running script. The callback returns the number of results that it has pushed.
    private static int Run(nint thread, Func<LuaCallbacks, nint, int> callback)
    {
        _ = lua_getallocf(thread, out nint data);
        LuaCallbacks self = FromHandle(data);
        self.Limiter.Running = LuaCode.Host;
        try
        {
            return callback(self, thread);
        }
        catch (Exception exception)
        {
            self.Limiter.Interrupt(exception);
            return 0;
        }
        finally
        {
            self.Limiter.Running = LuaCode.Script;
        }
    }

    private int Match(nint thread)
    {
        int maxSteps = limiter.IsBrief ? LuaLimiter.SliceInstructions : MaxPatternSteps;
        ReadOnlySpan<byte> text = GetBytes(thread, 1);
        long position = lua_tointegerx(thread, 3, 0);
        int start = (int)Math.Clamp(position < 0 ? text.Length + position : position - 1, 0, text.Length);
        Span<(int Start, int Length)> captures = stackalloc (int, int)[MaxCaptures];
        var pattern = new LuaPattern(text, GetBytes(thread, 2), captures, maxSteps);
        int end = pattern.Find(ref start, isPlain: lua_toboolean(thread, 4) != 0);

        limiter.CountPatternSteps(pattern.Steps);
        captures = captures[..(end < 0 ? 0 : pattern.CaptureCount)];
        long capturedBytes = 0;
        foreach ((_, int length) in captures) capturedBytes += length;
        string? error = pattern.Error ?? (limiter.TryReserve(capturedBytes) ? null : "not enough memory");

        int top = lua_gettop(thread);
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

        return lua_gettop(thread) - top;
    }

    private static int Hash(nint thread)
    {
        PushBytes(thread, Encoding.ASCII.GetBytes(Script.ComputeSha(GetBytes(thread, 1))));
        return 1;
    }

    // Returns the converted value, or nil and an error message. The conversion cannot pause, so it is interrupted.
    private int ConvertJson(nint thread, Action<nint, LuaJsonLimits> convert)
    {
        int top = lua_gettop(thread);
        double requestedDepth = lua_tonumberx(thread, 2, 0);
        try
        {
            convert(thread, new LuaJsonLimits(limiter, requestedDepth));
            return 1;
        }
        catch (LuaJsonException failure)
        {
            if (limiter.HasOverrun) limiter.Interrupt();
            lua_settop(thread, top);
            lua_pushnil(thread);
            PushBytes(thread, Encoding.UTF8.GetBytes(failure.Message));
            return 2;
        }
        finally
        {
            limiter.PauseIfSliceIsOver();
        }
    }

    private int Log(nint thread)
    {
        ReadOnlySpan<byte> message = GetBytes(thread, 2);
        log(Encoding.UTF8.GetString(message[..Math.Min(message.Length, MaxLogBytes)]));
        return 0;
    }
}
