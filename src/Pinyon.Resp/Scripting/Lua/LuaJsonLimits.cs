using static Pinyon.Resp.Scripting.Lua.LuaApi;

namespace Pinyon.Resp.Scripting.Lua;

/// <summary>Bounds the depth, time and memory of one call of <c>cjson.encode</c> or <c>cjson.decode</c>.</summary>
/// <param name="limiter">The limits of the script.</param>
/// <param name="requestedDepth">The maximum depth in the script's settings.</param>
internal sealed class LuaJsonLimits(LuaLimiter limiter, double requestedDepth)
{
    private const int DepthLimit = 1000;
    private const int WorkPerCheck = 8 << 10;
    private const int WorkPerValue = 32;

    private long _work;

    public int MaxDepth { get; } = (int)Math.Clamp(requestedDepth, 0, DepthLimit);

    /// <summary>Makes room for values on a coroutine's stack.</summary>
    public static void EnsureStack(nint thread, int count)
    {
        if (lua_checkstack(thread, count) == 0) throw new LuaJsonException("stack overflow");
    }

    /// <summary>Counts a value with the given length in bytes.</summary>
    public void CountValue(int length = 0)
    {
        _work += WorkPerValue + length;
        if (_work < WorkPerCheck) return;
        _work = 0;
        Reserve(length);
    }

    /// <summary>Checks the time, and that the script may use that much more memory than its Lua values do.</summary>
    public void Reserve(long bytes)
    {
        if (limiter.HasOverrun || !limiter.TryReserve(bytes)) throw new LuaJsonException("not enough memory");
    }
}

/// <summary>Ends a JSON conversion with an error that the script can catch.</summary>
internal sealed class LuaJsonException(string message) : Exception(message);
