namespace Pinyon.Resp.Tests.Execution;

/// <summary>Tests local commands with enough keys for each way in which a procedure finds its keys.</summary>
public sealed class ManyKeysTests
{
    [Theory]
    [InlineData(3)]
    [InlineData(20)]
    [InlineData(33)]
    [InlineData(300)]
    public void Keys_may_be_repeated_in_any_order(int count) => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();
        string[] distinct = ExecutionCluster.CreateKeys(count);
        string[] keys = [.. distinct, .. distinct];
        new Random(count).Shuffle(keys);

        (await client.CallAsync(["MSET", .. keys.SelectMany(key => new[] { key, key })])).ShouldBe("OK");

        (await client.CallAsync(["MGET", .. keys])).ShouldBe($"[{string.Join(", ", keys)}]");
        (await client.CallAsync(["EXISTS", .. keys])).ShouldBe($":{keys.Length}");
        (await client.CallAsync(["DEL", .. keys])).ShouldBe($":{count}");
    });

    [Fact]
    public void MGET_returns_only_the_values_of_visible_strings() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();
        string large = new('v', 99_999);
        await client.CallAsync("MSET", "empty", "", "plain", "1");
        await client.PipelineAsync(
            "PINYON.SET tagged 123456789 TAGS kept", $"PINYON.SET large {large} TAGS kept", "HSET hash field value");
        await client.PipelineAsync("PINYON.SET removed 1 TAGS gone", "PINYON.DELTAG gone");

        (await client.CallAsync("MGET tagged hash empty removed large missing plain"))
            .ShouldBe($"[123456789, (nil), , (nil), {large}, (nil), 1]");
    });
}
