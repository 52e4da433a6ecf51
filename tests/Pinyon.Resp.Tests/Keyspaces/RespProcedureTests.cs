using System.Text;
using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Tests.Keyspaces;

public sealed class RespProcedureTests
{
    [Theory]
    [InlineData(RespProcedure.Resp2Name, "*2\r\n$3\r\nGET\r\n$99\r\n")]
    [InlineData(RespProcedure.Resp2Name, "*0\r\n")]
    [InlineData(RespProcedure.Resp2Name, "*2\r\n$4\r\nINCR\r\n$10\r\nundeclared\r\n")]
    [InlineData(SnapshotProcedures.WriteChanges, "\u0001\0\0\0k")]
    [InlineData(SnapshotProcedures.ReadValues, "\u00FF\u00FF\u00FF\u00FF")]
    public void A_peer_transaction_with_a_malformed_argument_fails_and_changes_nothing(
        string procedure, string argument) =>
        RespCluster.Run(2, async cluster =>
        {
            (await SendAsync(cluster, procedure, argument)).Status.ShouldBe(PeerStatus.ProcedureFailed);
            await cluster.Connect().ExpectAsync("DBSIZE => :0");
        });

    [Theory]
    [InlineData("*1\r\n$8\r\nFLUSHALL\r\n", "-ERR the command cannot run at a key's owner")]
    [InlineData("*1\r\n$3\r\nGET\r\n", "-ERR wrong number of arguments")]
    [InlineData("*1\r\n$3\r\nNEW\r\n", "-ERR unknown command")]
    public void A_peer_transaction_with_an_invalid_command_replies_with_an_error(string command, string expected) =>
        RespCluster.Run(2, async cluster =>
        {
            PeerResult result = await SendAsync(cluster, RespProcedure.Resp2Name, command);
            Encoding.ASCII.GetString(result.Value.Span).ShouldStartWith(expected);
        });

    [Fact]
    public void Concurrent_INCRs_lose_no_update_when_an_embedded_node_owns_the_key() =>
        RespCluster.Run(2, async cluster =>
        {
            var owner = await cluster.Virtual.AddAsync();
            string key = Enumerable.Range(0, 100).Select(n => $"n{n}").First(k => cluster.Virtual.GetOwner(k) == owner);

            string[] replies =
                await Task.WhenAll(Enumerable.Range(0, 100).Select(n => cluster.Connect(n % 2).CallAsync("INCR", key)));

            replies.ShouldBe(Enumerable.Range(1, 100).Select(n => $":{n}"), ignoreOrder: true);
        });

    [Fact]
    public void Exactly_one_of_several_competing_MSETNX_calls_across_owners_succeeds() =>
        RespCluster.Run(3, async cluster =>
        {
            string[] keys = [cluster.KeyOwnedBy(0), cluster.KeyOwnedBy(1), cluster.KeyOwnedBy(2)];

            string[] replies = await Task.WhenAll(Enumerable.Range(0, 3).Select(n => cluster.Connect(n)
                .CallAsync("MSETNX", keys[n], n, keys[(n + 1) % 3], n, keys[(n + 2) % 3], n)));

            replies.Count(reply => reply == ":1").ShouldBe(1);
            int winner = Array.IndexOf(replies, ":1");
            (await cluster.Connect().CallAsync(["MGET", .. keys])).ShouldBe($"[{winner}, {winner}, {winner}]");
        });

    [Fact]
    public void RENAME_keeps_the_source_key_if_the_target_cannot_be_written() => RespCluster.Run(3, async cluster =>
    {
        string source = cluster.KeyOwnedBy(1);
        string target = await cluster.CutOffKeyAsync();

        await cluster.Connect().ExpectAsync($"""
            SET {source} v => OK
            RENAME {source} {target} => -TRYAGAIN…
            GET {source} => v
            """);
    });

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void Commands_that_change_keys_report_each_keyspace_event_once(int nodes) =>
        RespCluster.Run(nodes, async cluster =>
        {
            var events = new EventLog();
            foreach (var server in cluster.Servers) server.Features.GetRequired<RespProcedure>().Observer = events;
            TestClient client = cluster.Connect();

            string[] commands =
            [
                "SET a 1 NX EX 9", "SET a 1 NX", "INCR a", "INCRBYFLOAT a 1", "APPEND a 1", "SETRANGE a 0 1",
                "PERSIST a",
                "PERSIST a", "RENAME a b", "COPY b c", "EXPIRE b -1", "GETDEL c", "GETDEL c",
            ];
            foreach (string command in commands) await client.CallAsync(command);

            string.Join(", ", events).ShouldBe(
                "set a, expire a, incrby a, incrbyfloat a, append a, setrange a, persist a, "
                + "rename_from a, rename_to b, copy_to c, del b, del c");
        });

    private static async Task<PeerResult> SendAsync(RespCluster cluster, string procedure, string argument) =>
        (await cluster.Virtual.Nodes[0].GetGroup().Api.CallAsync(new ProcedureCall(
            procedure, ProcedureKind.Update, [cluster.KeyOwnedBy(1)], Encoding.Latin1.GetBytes(argument)))).Result;

    private sealed class EventLog : List<string>, IKeyspaceObserver
    {
        public void OnEvent(string group, KeyspaceEvent keyspaceEvent, ReadOnlySpan<byte> key) =>
            Add($"{keyspaceEvent.Name} {Encoding.ASCII.GetString(key)}");
    }
}
