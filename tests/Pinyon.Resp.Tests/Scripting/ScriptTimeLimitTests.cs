using System.Text;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Scripting.Lua;

namespace Pinyon.Resp.Tests.Scripting;

/// <summary>Tests that work which cannot pause ends at the time limit. The clock counts bytes.</summary>
public sealed class ScriptTimeLimitTests
{
    private const int BytesPerSecond = 100_000;

    private readonly WorkClock _clock = new();
    private readonly MemoryBudget _budget = new(64 << 20);

    [Theory]
    [InlineData("local t = {} for i = 1, 2e5 do t[i] = i end return t")]
    [InlineData("local t = {} for i = 1, 2e5 do t[i] = 'abc' end return {t}")]
    [InlineData("local t = {} for i = 1, 2e5 do t[i] = i end redis.call(unpack(t))")]
    public void Converting_a_reply_or_a_command_ends_at_the_time_limit(string source)
    {
        using LuaState state = Start(source, out LuaStep step);
        using var output = new RespWriter();
        var values = new LuaValues(state);
        _clock.CountBytes = () => output.Length;

        Should.Throw<ScriptException>(() =>
        {
            if (step is LuaStep.Ended) values.WriteResult(output, sha: "");
            else values.TakeCommand(output, out _);
        });

        output.Length.ShouldBeLessThan(2 * BytesPerSecond);
    }

    [Fact]
    public void A_table_of_references_to_itself_is_refused_before_it_is_traversed()
    {
        using LuaState state = Start("local t = {} for i = 1, 6e5 do t[i] = t end return t", out _);
        using var output = new RespWriter();

        Should.Throw<ScriptException>(() => new LuaValues(state).WriteResult(output, sha: ""));

        output.WrittenSpan.Count((byte)'*').ShouldBe(1);
    }

    [Fact]
    public void A_library_call_with_a_long_result_ends_at_the_time_limit()
    {
        const string Source = "local t = {} for i = 1, 2e4 do t[i] = 1e308 end "
            + "local template = ('%99.99f'):rep(#t) redis.call('ping') return #template:format(unpack(t))";
        using LuaState state = Start(Source, out _);
        new LuaValues(state).PushReply("+PONG\r\n"u8);
        _clock.CountBytes = () => _budget.UsedBytes / 30;

        Should.Throw<ScriptException>(() => Run(state, valueCount: 2)).Message.ShouldContain("too long");
    }

    private static LuaStep Run(LuaState state, int valueCount)
    {
        for (; ; valueCount = 0)
        {
            state.Limiter.StartSlice();
            if (state.Resume(valueCount) is not LuaStep.Paused and var step) return step;
        }
    }

    private LuaState Start(string source, out LuaStep step)
    {
        var state = new LuaState(_budget, _clock, _ => { });
        state.Prepare(new Script(Encoding.UTF8.GetBytes(source)), isBrief: false).ShouldBeNull();
        LuaApi.lua_createtable(state.Thread, 0, 0);
        LuaApi.lua_createtable(state.Thread, 0, 0);
        step = Run(state, valueCount: 3);
        return state;
    }

    private sealed class WorkClock : TimeProvider
    {
        public Func<long> CountBytes { get; set; } = () => 0;

        public override long TimestampFrequency => BytesPerSecond;

        public override long GetTimestamp() => CountBytes();
    }
}
