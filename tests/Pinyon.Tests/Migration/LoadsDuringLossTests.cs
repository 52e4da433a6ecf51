using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Loading;

namespace Pinyon.Tests.Migration;

/// <summary>While its owner is lost, a key is loaded at most once at the owner and once at the fallback.</summary>
public sealed class LoadsDuringLossTests
{
    [Fact]
    public void A_fallback_node_that_notices_the_owner_failure_late_keeps_its_loaded_entries()
    {
        var loader = new ScriptedLoader();
        ChangingCluster.Run("abc", GroupOf(loader.LoadAsync), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.StopAsync('a');
            await cluster.On('c').GetAsync(key);
            await cluster.PassAsync(5_000);

            await cluster.On('b').GetAsync(key);

            loader.Calls.Count.ShouldBe(1);
        });
    }

    [Fact]
    public void A_load_after_a_fallback_write_expires_does_not_resurrect_the_older_value() =>
        ChangingCluster.Run("ab", GroupOf(new ScriptedLoader().LoadAsync), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("ab");
            await cluster.SetAsync('a', key, "older");
            await cluster.CutOffAsync('a', "b");
            var second = TimeSpan.FromSeconds(1);
            await cluster.On('b').SetAsync(key, new CacheValue("brief"u8.ToArray(), timeToLive: second));
            await cluster.PassAsync(5_000);
            await cluster.On('b').GetAsync(key);

            cluster.SetLinks("a", "b", InProcessLinkState.Up);
            await cluster.PassAsync(10_000);

            (await cluster.GetAsync('a', key)).ShouldNotBe("older");
        });

    [Fact]
    public void Successive_requests_that_a_peer_cancels_share_one_load()
    {
        int calls = 0;
        var origin = new TaskCompletionSource<LoadResult>();
        ChangingCluster.Run("ab", GroupOf(LoadAsync), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("ab");
            for (int i = 0; i < 3; i++)
            {
                using var limit = new CancellationTokenSource(TimeSpan.FromMilliseconds(10), cluster.Time);
                Task get = cluster.On('b').GetAsync(key, limit.Token).AsTask();
                await cluster.PassAsync(20);
                get.IsCanceled.ShouldBeTrue();
            }

            origin.SetResult(ScriptedLoader.Text("loaded"));
            await cluster.PassAsync(10);

            calls.ShouldBe(1);
            cluster.StoredAt('a', key).ShouldBe("loaded");
        });

        ValueTask<LoadResult> LoadAsync(CacheKey key, LoadContext context, CancellationToken cancellationToken)
        {
            calls++;
            return new(origin.Task);
        }
    }

    [Fact]
    public void Loads_cancelled_by_a_peer_continue_only_if_they_have_started()
    {
        const int DefaultLimit = 256;
        var never = new TaskCompletionSource<LoadResult>();
        ChangingCluster.Run("ab", GroupOf((_, _, _) => new(never.Task)), async cluster =>
        {
            using var limit = new CancellationTokenSource(TimeSpan.FromMilliseconds(10), cluster.Time);
            foreach (CacheKey key in ChangingCluster.KeysOf(("ab", 'a')).Take(DefaultLimit + 4))
            {
                _ = cluster.On('b').GetAsync(key, limit.Token).AsTask();
            }

            await cluster.PassAsync(500);
            cluster.On('a').Statistics.LocalLoadErrors.ShouldBe(4);
            await cluster.PassAsync(10_000);
            cluster.On('a').Statistics.LocalLoadErrors.ShouldBe(DefaultLimit + 4);
        });
    }

    private static GroupOptions GroupOf(CacheLoader loader) =>
        ChangingCluster.Group().With(group =>
        {
            group.Loader = loader;
            group.LoadScheduler = new ImmediateScheduler();
        });
}
