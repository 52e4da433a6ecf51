using Microsoft.AspNetCore.Session;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Distributed;

/// <summary>The sessions of ASP.NET Core, in a cache that is too small for the pages that are requested.</summary>
public sealed class FullCacheTests
{
    [Fact]
    public void Sessions_survive_in_a_cache_that_is_full_of_pages() => VirtualCluster.Run(
        1,
        pinyon => pinyon.Configure(options => options.MemoryBytes = 4 << 20).AddDistributedCache(),
        async cluster =>
        {
            IDistributedCache cache = cluster.Nodes[0].Services.GetRequiredService<IDistributedCache>();
            CancellationToken token = TestContext.Current.CancellationToken;
            byte[] value = new byte[1_000];
            await RequestPagesAsync(passes: 6);
            for (int i = 0; i < 100; i++)
            {
                DistributedSession session = await LoadAsync(i);
                session.Set("cart", value);
                await session.CommitAsync(token);
                await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(200));
            }

            await RequestPagesAsync(passes: 3);

            for (int i = 0; i < 100; i++) (await LoadAsync(i)).Keys.ShouldBe(["cart"]);

            async Task<DistributedSession> LoadAsync(int number)
            {
                var timeout = TimeSpan.FromMinutes(20);
                var session = new DistributedSession(
                    cache, $"session{number}", timeout, timeout, () => true, NullLoggerFactory.Instance, true);
                await session.LoadAsync(token);
                return session;
            }

            async Task RequestPagesAsync(int passes)
            {
                const int Pages = 5_600;
                for (int i = 0; i < passes * Pages; i++)
                {
                    string key = $"page{i % Pages}";
                    if (await cache.GetAsync(key, token) is null) await cache.SetAsync(key, value, token);
                }
            }
        });
}
