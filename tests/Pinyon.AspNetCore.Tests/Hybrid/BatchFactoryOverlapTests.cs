using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests that a batch's factory never runs twice at once, so that it can use its caller's context.</summary>
public sealed class BatchFactoryOverlapTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_late_key_waits_for_the_factorys_running_call(bool isReadByFactory) => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddHybridCache(),
        async cluster =>
        {
            var cache = cluster.Nodes[0].Get<PinyonHybridCache>();
            List<string> events = [];
            ValueTask<string> other = cache.GetOrCreateAsync(
                "a",
                async _ =>
                {
                    await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(500));
                    return "old";
                },
                cancellationToken: Cancellation);
            await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(100));

            Task batch =
                cache.GetOrCreateAsync<string>(["a", "b"], LoadAsync, cancellationToken: Cancellation).AsTask();
            await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(100));
            await cache.RemoveAsync("a", Cancellation);
            await other;
            (await Task.WhenAny(batch, cluster.AdvanceAsync(TimeSpan.FromSeconds(3)))).ShouldBe(batch);

            events.ShouldBe(["start b", "end", "start a", "end"]);

            async ValueTask<IReadOnlyDictionary<string, string>> LoadAsync(
                IReadOnlyList<string> keys, CancellationToken token)
            {
                events.Add($"start {keys.Single()}");
                await cluster.AdvanceAsync(TimeSpan.FromSeconds(1));
                if (isReadByFactory)
                {
                    await cache.GetOrCreateAsync("a", _ => new ValueTask<string>("a"), cancellationToken: token);
                }

                events.Add("end");
                return keys.ToDictionary(key => key);
            }
        });
}
