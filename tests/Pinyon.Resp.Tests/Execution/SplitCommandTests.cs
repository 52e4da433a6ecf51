using static Pinyon.Resp.Tests.Execution.ExecutionCluster;

namespace Pinyon.Resp.Tests.Execution;

/// <summary>Tests commands whose keys have several owners.</summary>
public sealed class SplitCommandTests
{
    [Fact]
    public void Commands_with_repeated_keys_and_hash_tags_reply_as_on_a_single_node() => Run(
        options => options.UseHashTags = true,
        async cluster =>
        {
            string[] replies = await cluster.Connect().PipelineAsync(
                "MSET {a}1 x b y {a}2 z c v b w",
                "MGET {a}2 b none {a}1 c {a}3 b",
                "EXISTS b b {a}1 none",
                "TOUCH c {a}2",
                "DEL b b {a}1 {a}3 c",
                "UNLINK {a}2 c");

            replies.ShouldBe(["OK", "[z, w, (nil), x, v, (nil), w]", ":3", ":2", ":3", ":1"]);
        });

    [Theory]
    [InlineData("")]
    [InlineData("{tag}")]
    public void Commands_with_thousands_of_keys_process_every_key(string prefix) => Run(
        options => options.UseHashTags = true,
        async cluster =>
        {
            string[] keys = [.. CreateKeys(2500).Select(key => prefix + key)];
            string names = string.Join(' ', keys);

            string[] replies = await cluster.Connect().PipelineAsync(
                $"MSET {string.Join(' ', keys.Select(key => $"{key} {key}"))}",
                $"MGET {names}",
                $"EXISTS {names}",
                $"DEL {names}",
                $"GET {keys[^1]}");

            replies.ShouldBe(["OK", $"[{string.Join(", ", keys)}]", ":2500", ":2500", "(nil)"]);
        });

    [Fact]
    public void MGET_across_two_slots_reads_each_slot_atomically() => Run(
        options =>
        {
            options.UseHashTags = true;
            options.ReplicaCount = 1;
            options.NearCacheMinReadsPerSecond = 0;
        },
        async cluster =>
        {
            TestClient writer = cluster.Connect(0);
            TestClient reader = cluster.Connect(1);
            for (int i = 0; i < 20; i++)
            {
                await reader.CallAsync("GET {a}1");
                writer.Send($"MSET {{a}}1 {i} {{b}}1 {i} {{a}}2 {i} {{b}}2 {i}");
                for (int j = 0; j < 3; j++)
                {
                    RespReply reply = await reader.RequestAsync("MGET {a}1 {b}1 {a}2 {b}2");
                    string[] values = [.. reply.Items.Select(item => $"{item}")];
                    (values[0], values[1]).ShouldBe((values[2], values[3]));
                }

                await writer.ReadAsync();
            }
        });
}
