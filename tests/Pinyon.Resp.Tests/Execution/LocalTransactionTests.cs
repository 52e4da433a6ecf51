using System.Diagnostics.Metrics;

namespace Pinyon.Resp.Tests.Execution;

/// <summary>Tests the cost of transactions whose keys the client's node owns.</summary>
[Collection(typeof(RunsAlone))]
public sealed class LocalTransactionTests
{
    [Fact]
    public void Pipelined_transactions_share_one_send() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();
        await client.CallAsync("PING");
        int sendsBefore = client.Transport.SendCalls;

        await IncrementAsync(client, count: 20);

        (client.Transport.SendCalls - sendsBefore).ShouldBe(1);
    });

    [Fact]
    public void The_replies_to_many_transactions_are_sent_in_parts() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();
        await client.CallAsync("SET", "key", new string('v', 5_000));
        int sendsBefore = client.Transport.SendCalls;

        await client.PipelineAsync(Repeat(50, "MULTI", "GET key", "EXEC"));

        (client.Transport.SendCalls - sendsBefore).ShouldBeGreaterThanOrEqualTo(10);
    });

    [Theory]
    [InlineData(0, 0)]
    [InlineData(1, 1)]
    public void A_transaction_needs_a_request_only_for_its_replica(int replicas, int expectedRequests) =>
        ExecutionCluster.Run(group => group.ReplicaCount = replicas, async cluster =>
        {
            string key = cluster.KeyOwnedBy(0);
            int requests = 0;
            using var listener = new MeterListener();
            listener.InstrumentPublished = (instrument, _) =>
            {
                if (instrument.Name is "pinyon.request.duration") listener.EnableMeasurementEvents(instrument);
            };
            listener.SetMeasurementEventCallback<double>((_, _, _, _) => requests++);
            listener.Start();

            string[] replies = await cluster.Connect().PipelineAsync($"WATCH {key}", "MULTI", $"INCR {key}", "EXEC");

            replies[^1].ShouldBe("[:1]");
            requests.ShouldBe(expectedRequests);
        });

    [Fact]
    public void A_transaction_that_exceeds_a_slice_is_applied_once() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();
        await client.CallAsync(["SADD", "set", .. Enumerable.Range(0, 10_000).Select(i => $"{i}")]);

        string[] replies = await client.PipelineAsync("MULTI", "INCR key", "SINTERCARD 2 set set", "EXEC", "GET key");

        replies[^2..].ShouldBe(["[:1, :10000]", "1"]);
    });

    private static string[] Repeat(int count, params string[] commands) =>
        [.. Enumerable.Repeat(commands, count).SelectMany(each => each)];

    private static async Task IncrementAsync(TestClient client, int count)
    {
        string[] replies = await client.PipelineAsync(Repeat(count, "WATCH key", "MULTI", "INCR key", "EXEC"));
        replies.ShouldBe(Enumerable.Range(1, count).SelectMany(sum => new[] { "OK", "OK", "QUEUED", $"[:{sum}]" }));
    }
}
