using System.Text;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Tests.Execution;

/// <summary>Tests pipelines whose commands are parsed and timed together.</summary>
public sealed class RoundTests
{
    [Fact]
    public void A_pipeline_that_waits_replies_the_same_wherever_it_is_split() => RespCluster.Run(2, async cluster =>
    {
        TestClient client = cluster.Connect();
        (string local, string remote) = (cluster.KeyOwnedBy(0), cluster.KeyOwnedBy(1));
        string[] commands =
        [
            $"SET {remote} 1", $"SET {local} 2", $"COPY {local} copy DB 1 REPLACE", $"INCR {remote}", "NOPE",
            "SELECT 1", "GET copy", $"GET {local}", "SELECT 0", $"GET {local}",
        ];
        List<string> expected = [];
        foreach (string command in commands) expected.Add(await client.CallAsync(command));
        byte[] bytes = [.. commands.SelectMany(command => TestClient.Encode(command))];

        for (int split = 1; split < bytes.Length; split++)
        {
            client.SendRaw(bytes.AsSpan(..split));
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(5));
            client.SendRaw(bytes.AsSpan(split..));

            foreach (string reply in expected) (await client.ReadAsync()).ShouldBe(reply, $"split at {split}");
        }
    });

    [Fact]
    public void The_commands_before_a_protocol_error_are_executed() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();

        client.SendRaw(Encoding.ASCII.GetString(TestClient.Encode("INCR n")) + "*2\r\n$3\r\nGET\r\n$01\r\nn\r\n");

        (await client.ReadAsync()).ShouldBe(":1");
        (await client.ReadAsync()).ShouldContain("invalid bulk length");
    });

    [Fact]
    public void The_rights_of_earlier_commands_do_not_cover_writes_or_another_token() => RespCluster.Run(
        1,
        async cluster =>
        {
            string[] replies = await cluster.Connect().PipelineAsync(
                "AUTH all", "SET k v", "AUTH reader", "GET k", "SET k w", "GETDEL k", "RESET", "GET k");

            replies.Select(reply => reply.Split(' ')[0])
                .ShouldBe(["OK", "OK", "OK", "v", "-NOPERM", "-NOPERM", "RESET", "-NOAUTH"]);
        },
        options: new RespOptions
        {
            Authenticator = new TestTokens()
                .Add("all", RespPermissions.Read | RespPermissions.Write)
                .Add("reader", RespPermissions.Read),
        });

    [Fact]
    public void The_statistics_count_every_earlier_command_of_a_pipeline() => RespCluster.Run(1, async cluster =>
    {
        IEnumerable<string> commands = Enumerable.Range(0, 39).Select(i => i % 3 == 0 ? "SET k v" : "GET k");

        string[] replies = await cluster.Connect().PipelineAsync([.. commands, "INFO commandstats"]);

        replies[^1].ShouldContain("cmdstat_get:calls=26,");
        replies[^1].ShouldContain("cmdstat_set:calls=13,");
    });

    [Fact]
    public void A_slow_log_with_a_low_threshold_gets_brief_commands_too() => RespCluster.Run(1, async cluster =>
    {
        string[] replies = await cluster.Connect()
            .PipelineAsync("CONFIG SET slowlog-log-slower-than 0", "GET first", "GET second", "SLOWLOG GET");

        replies[^1].ShouldContain("first");
        replies[^1].ShouldContain("second");
    });
}
