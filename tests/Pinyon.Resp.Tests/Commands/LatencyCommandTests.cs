namespace Pinyon.Resp.Tests.Commands;

public sealed class LatencyCommandTests
{
    [Fact]
    public void The_slow_log_keeps_the_newest_commands_and_truncates_their_arguments() =>
        RespCluster.Run(nodes: 1, async cluster =>
        {
            TestClient client = cluster.Connect();
            await client.CallAsync("CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 2");
            await client.CallAsync("PING");
            await client.CallAsync(["EXISTS", new string('k', 130), .. Enumerable.Repeat("k", 40)]);
            await client.CallAsync("AUTH jay secret");

            IReadOnlyList<RespReply> entries = (await client.RequestAsync("SLOWLOG GET -1")).Items;

            entries.Count.ShouldBe(2);
            $"{entries[0].Items[3]}".ShouldBe("[AUTH, (redacted), (redacted)]");
            IReadOnlyList<RespReply> arguments = entries[1].Items[3].Items;
            arguments.Count.ShouldBe(32);
            arguments[1].Text.ShouldBe(new string('k', 128) + "... (2 more bytes)");
            arguments[^1].Text.ShouldBe("... (11 more arguments)");
        });

    [Fact]
    public void Slow_commands_reach_the_histogram_and_the_bounded_slow_log_but_no_history() => RespCluster.Run(
        nodes: 1,
        configure: node => node.Configure(options => options.AddGroup(
            "default", group => group.StampedeTimeout = TimeSpan.FromSeconds(1.5))),
        test: async cluster =>
        {
            TestClient client = cluster.Connect();
            (await client.CallAsync("CONFIG SET latency-monitor-threshold 100")).ShouldBe("OK");

            // The second GET of a missing key waits for a SET that never comes.
            for (int i = 0; i < 170; i++)
            {
                using TestClient first = cluster.Connect();
                using TestClient second = cluster.Connect();
                await first.CallAsync($"GET key{i}");
                await second.CallAsync($"GET key{i}");
            }

            (await client.PipelineAsync("LATENCY LATEST", "LATENCY HISTORY fast-command")).ShouldBe(["[]", "[]"]);
            (await client.CallAsync("LATENCY DOCTOR")).ShouldContain("SLOWLOG GET");
            (await client.CallAsync("LATENCY HISTOGRAM get"))
                .ShouldBe("[get, [calls, :340, histogram_usec, [:1, :170, :2097152, :340]]]");
            (await client.PipelineAsync("SLOWLOG LEN", "SLOWLOG RESET", "SLOWLOG LEN", "LATENCY RESET"))
                .ShouldBe([":128", "OK", ":0", ":0"]);
        });
}
