using Pinyon.Resp.Scripting.Lua;

namespace Pinyon.Resp.Tests.Scripting;

/// <summary>Tests that scripts exist and behave alike on all nodes.</summary>
public sealed class ScriptSharingTests
{
    [Theory]
    [InlineData(10)]
    [InlineData(Script.MaxBytes)]
    public void A_loaded_script_that_is_never_called_survives_a_rolling_restart(int length) =>
        RespCluster.Run(2, async cluster =>
        {
            string sha = await cluster.Connect().CallAsync("SCRIPT", "LOAD", "return 7".PadRight(length));

            foreach (var old in cluster.Virtual.Nodes.ToArray())
            {
                await cluster.Virtual.StopAsync(old);
                await cluster.AddAsync();
            }

            await cluster.Connect(3).ExpectAsync($"EVALSHA {sha} 0 => :7");
        });

    [Theory]
    [InlineData("return cjson.encode(t)", """{"1":0,"70":0,"a":1,"b":2,"c":3,"d":4,"e":5,"f":{"x":1,"y":2}}""")]
    [InlineData("local s = '' for k in pairs(t) do s, t.c = s .. k, nil end return s", "170abdef")]
    public void A_Lua_table_has_the_same_iteration_order_on_every_node(string code, string expected) =>
        RespCluster.Run(3, async cluster =>
        {
            const string Table = "local t = {0, e = 5, a = 1, [70] = 0, d = 4, f = {y = 2, x = 1}, b = 2, c = 3} ";
            for (int node = 0; node < 3; node++)
            {
                (await cluster.Connect(node).CallAsync("EVAL", Table + code, 0)).ShouldBe(expected);
            }
        });
}
