using static Pinyon.Resp.Tests.Execution.ExecutionCluster;

namespace Pinyon.Resp.Tests.Execution;

/// <summary>Tests GET and MGET in a database whose group has a loader.</summary>
public sealed class ReadThroughCommandTests
{
    private readonly List<string> _loads = [];

    [Fact]
    [Trait("Tier", "integration")]
    public void Concurrent_reads_through_all_nodes_load_each_missing_key_once() => Run(UseLoader, async cluster =>
    {
        string[][] replies = await Task.WhenAll(Enumerable.Range(0, 3).Select(
            node => cluster.Connect(node).PipelineAsync("GET a", "MGET {a}1 b {a}2 none a", "GET none")));

        replies.ShouldAllBe(each => string.Join('|', each) == "a|[{a}1, b, {a}2, (nil), a]|(nil)");
        _loads.ShouldBe(["a", "b", "none", "{a}1", "{a}2"], ignoreOrder: true);
    });

    [Fact]
    public void EXISTS_and_STRLEN_and_GETDEL_do_not_load_a_missing_key() => Run(UseLoader, async cluster =>
    {
        string[] replies =
            await cluster.Connect().PipelineAsync("EXISTS a", "STRLEN a", "GETDEL a", "SET b 1", "GET b");

        replies.ShouldBe([":0", ":0", "(nil)", "OK", "1"]);
        _loads.ShouldBeEmpty();
    });

    [Fact]
    public void A_failed_load_fails_its_read_but_no_other_command_in_the_pipeline() => Run(UseLoader, async cluster =>
    {
        const string Error = "-ERR The key could not be loaded from its origin: the origin is down";

        string[] replies = await cluster.Connect().PipelineAsync("GET bad", "MGET a bad", "SET a 1", "GET a");

        replies.ShouldBe([Error, Error, "OK", "1"]);
    });

    private void UseLoader(GroupOptions options)
    {
        options.UseHashTags = true;
        options.Loader = (key, _, _) =>
        {
            _loads.Add($"{key}");
            return new($"{key}" switch
            {
                "none" => LoadResult.NotFound,
                "bad" => LoadResult.Failed("the origin is down"),
                _ => LoadResult.Found(key.Bytes),
            });
        };
    }
}
