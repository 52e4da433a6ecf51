using Pinyon.Resp.Connections;
using Pinyon.Resp.Scripting;

namespace Pinyon.Resp.Tests.Scripting;

/// <summary>Tests nodes on which scripts are turned off.</summary>
public sealed class ScriptsOffTests
{
    private const string Refusal = "-ERR Scripts are turned off…";

    [Fact]
    public void All_script_commands_are_refused() => RespCluster.Run(
        1,
        async cluster =>
        {
            TestClient client = cluster.Connect();
            await client.ExpectAsync($"""
                EVAL return(1) 0 => {Refusal}
                EVAL_RO return(1) 0 => {Refusal}
                EVALSHA abc 0 => {Refusal}
                EVALSHA_RO abc 0 => {Refusal}
                SCRIPT LOAD return(1) => {Refusal}
                SCRIPT EXISTS abc => {Refusal}
                SCRIPT FLUSH => {Refusal}
                SCRIPT KILL => {Refusal}
                MULTI => OK
                SET k 1 => QUEUED
                EVAL return(1) 0 => {Refusal}
                EXEC => -EXECABORT…
                EXISTS k => :0
                """);
            (await client.CallAsync("INFO memory")).ShouldContain("used_memory_lua:0");
        },
        options: new RespOptions { RunsScripts = false });

    [Fact]
    public void A_member_with_scripts_runs_them_itself_for_the_keys_of_a_member_without() =>
        RespCluster.Run(1, async cluster =>
        {
            cluster.Options = new RespOptions { RunsScripts = false };
            await cluster.AddAsync();
            TestClient client = cluster.Connect(0);
            string sha = await client.CallAsync("SCRIPT", "LOAD", "return redis.call('incr', KEYS[1])");
            string call = $"EVALSHA {sha} 1 {cluster.KeyOwnedBy(1)}";

            (await client.PipelineAsync(call, call)).ShouldBe([":1", ":2"]);
            await client.ExpectAsync($"{call} => :3\nSCRIPT KILL => -NOTBUSY…");

            cluster.Servers[1].Features.Get<ScriptEngine>().ShouldBeNull();
            await cluster.Virtual.StopAsync(cluster.Virtual.Nodes[0]);
            await cluster.Connect(1).ExpectAsync($"{call} => {Refusal}");
        });
}
