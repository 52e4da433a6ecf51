using System.Text;
using Pinyon.Resp.Scripting.Lua;

namespace Pinyon.Resp.Tests.Scripting;

/// <summary>Tests exceptions in the managed code that the native interpreter calls.</summary>
public sealed class LuaCallbackTests
{
    [Theory]
    [InlineData("pcall(redis.log, redis.LOG_WARNING, 'x') return 1", false)]
    [InlineData("while true do end", true)]
    public void An_exception_in_a_callback_fails_the_script_without_crashing_the_process(
        string source, bool breaksClock)
    {
        var clock = new BreakableClock();
        using var state = new LuaState(new MemoryBudget(1 << 20), clock, _ => throw new IOException("broken"));
        state.Prepare(new Script(Encoding.UTF8.GetBytes(source)), isBrief: false).ShouldBeNull();
        LuaApi.lua_createtable(state.Thread, 0, 0);
        LuaApi.lua_createtable(state.Thread, 0, 0);
        state.Limiter.StartSlice();
        clock.IsBroken = breaksClock;

        Should.Throw<ScriptException>(() => state.Resume(valueCount: 3)).Message.ShouldContain("broken");

        state.IsReusable.ShouldBeFalse();
    }

    private sealed class BreakableClock : TimeProvider
    {
        public bool IsBroken { get; set; }

        public override long GetTimestamp() => IsBroken ? throw new IOException("broken") : 0;
    }
}
