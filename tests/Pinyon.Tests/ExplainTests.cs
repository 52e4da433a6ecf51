using Pinyon.Tests.Loading;
using Pinyon.Tests.Migration;
using Pinyon.Tests.Operations;
using Pinyon.Values;

namespace Pinyon.Tests;

/// <summary>Tests the explanation of a key's location and state, and a node's statistics of a group.</summary>
public sealed class ExplainTests : IAsyncDisposable
{
    private readonly ScriptedLoader _loader = new();
    private readonly TestCluster _cluster;

    public ExplainTests() => _cluster = TestCluster.With(new GroupOptions
    {
        Name = "default",
        Loader = _loader.LoadAsync,
    });

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Explain_returns_the_same_result_through_every_node()
    {
        await On('a').SetAsync("pine", new CacheValue("nut"u8.ToArray(), 0, TimeSpan.FromSeconds(60)), Cancellation);
        ulong version = (await On('a').GetIfPresentAsync("pine", Cancellation))!.Value.Version;
        _cluster.Time.Advance(TimeSpan.FromSeconds(20));

        foreach (char node in "abc")
        {
            KeyExplanation explanation = await On(node).ExplainAsync("pine", Cancellation);

            explanation.Slot.ShouldBe(KeySlot.Of("pine"u8, useHashTags: false));
            explanation.Owner.ShouldBe(_cluster["a"].GetOwner("pine"));
            explanation.FallbackNodes.Append(explanation.Owner).Select(member => member.Name)
                .ShouldBe(["a", "b", "c"], ignoreOrder: true);
            (explanation.IsFound, explanation.Version).ShouldBe((true, version));
            explanation.Age.ShouldBe(TimeSpan.FromSeconds(20));
            explanation.TimeToLive.ShouldBe(TimeSpan.FromSeconds(40));
            explanation.IsHot.ShouldBeFalse();
        }
    }

    [Theory]
    [InlineData('a', "b", "c")]
    [InlineData('b', "a", "c")]
    public void Explain_names_the_replacement_of_an_owner_or_replica_that_is_down(
        char stopped, string owner, string replica) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('c', key, "value");
            await cluster.StopAsync(stopped);
            await cluster.PassAsync(15_000);

            KeyExplanation explanation = await cluster.On('c').ExplainAsync(key);

            explanation.Owner.Name.ShouldBe(owner);
            explanation.Replicas.Select(member => member.Name).ShouldBe([replica]);
        });

    [Fact]
    public async Task Explain_does_not_load_a_missing_key()
    {
        foreach (char node in "abc")
        {
            KeyExplanation explanation = await On(node).ExplainAsync("pine", Cancellation);
            (explanation.IsFound, explanation.Version, explanation.Age, explanation.TimeToLive)
                .ShouldBe((false, 0UL, null, null));
        }

        _loader.Calls.ShouldBeEmpty();
    }

    [Fact]
    public async Task Explain_reports_a_frequently_read_key_as_hot()
    {
        for (int i = 0; i < 20_000; i++)
        {
            await On('a').GetAsync("pine", Cancellation);
            _cluster.Time.Advance(TimeSpan.FromMilliseconds(0.1));
        }

        (await On('b').ExplainAsync("pine", Cancellation)).IsHot.ShouldBeTrue();
        (await On('b').ExplainAsync("oak", Cancellation)).IsHot.ShouldBeFalse();
    }

    [Fact]
    public async Task The_owner_and_the_caller_each_count_their_own_work_in_the_statistics()
    {
        CacheKey key = TestCluster.KeysOf(_cluster["a"], "b").First();
        _loader.Script = (_, _) => ValueTask.FromResult(LoadResult.Failed("down"));
        await Should.ThrowAsync<CacheException>(async () => await On('a').GetAsync(key, Cancellation));
        _loader.Script = (_, _) => ValueTask.FromResult(ScriptedLoader.Text("nut"));
        await On('a').GetAsync(key, Cancellation);
        await On('a').GetAsync(key, Cancellation);
        _cluster.Transport.BeforeDelivery = (_, _) => throw new IOException("no answer");
        CacheKey uncopied = TestCluster.KeysOf(_cluster["a"], "b").ElementAt(1);
        await Should.ThrowAsync<CacheException>(async () => await On('a').GetAsync(uncopied, Cancellation));

        GroupStatistics owner = On('b').Statistics;
        GroupStatistics caller = On('a').Statistics;
        (owner.Gets, owner.Hits, owner.Loads, owner.LoadsDeduplicated).ShouldBe((3, 1, 2, 2));
        (owner.LocalLoads, owner.LocalLoadErrors, owner.ServerRequests).ShouldBe((1, 1, 3));
        owner.Store.Entries.ShouldBe(1);
        (caller.PeerLoads, caller.PeerErrors, caller.Gets).ShouldBe((2, 2, 4));
        (caller.Loads, caller.LocalLoads, caller.ServerRequests).ShouldBe((0, 0, 0));
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private CacheGroup On(char node) => _cluster[$"{node}"].GetGroup("default");
}
