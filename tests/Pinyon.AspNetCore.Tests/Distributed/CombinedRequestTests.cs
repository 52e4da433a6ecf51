using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Distributed;

/// <summary>Concurrent requests for one page, which takes two seconds to render, in virtual time.</summary>
public sealed class CombinedRequestTests
{
    private static readonly TimeSpan RenderTime = TimeSpan.FromSeconds(2);

    private int _editions;
    private int _statusCode = StatusCodes.Status200OK;

    [Fact]
    public void A_request_after_an_eviction_does_not_receive_the_page_of_an_earlier_lookup() =>
        VirtualCluster.Run(2, Add, async cluster =>
        {
            VirtualNode client = await AddClientWithoutLocalCacheAsync(cluster);
            RequestDelegate app = Build(cluster, client);
            await GetAsync(app);
            cluster.Delay(client, TimeSpan.FromMilliseconds(200));

            // The owner's reply to the first request is on its way during the eviction.
            Task<int> earlier = GetAsync(app);
            await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(250));
            await EvictAsync(cluster, "pines");
            earlier.IsCompleted.ShouldBeFalse();

            (await Task.WhenAll(earlier, GetAsync(app))).ShouldBe([1, 2]);
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Requests_after_an_eviction_share_one_new_rendering(bool isClient) =>
        VirtualCluster.Run(2, Add, async cluster =>
        {
            RequestDelegate app =
                Build(cluster, isClient ? await AddClientWithoutLocalCacheAsync(cluster) : cluster.Nodes[1]);
            Task<int> earlier = GetAsync(app);
            await cluster.AdvanceAsync(RenderTime / 2);
            await EvictAsync(cluster, "pines");

            (await GetManyAsync(app)).ShouldAllBe(edition => edition == 2);
            (await earlier).ShouldBe(1);
        });

    [Theory]
    [InlineData("jays", 1)]
    [InlineData("pines", 3)]
    public void One_page_renders_at_a_time_during_constant_evictions(string tag, int editions) =>
        VirtualCluster.Run(2, Add, async cluster =>
        {
            RequestDelegate app = Build(cluster, cluster.Nodes[1]);
            List<Task<int>> requests = [];
            for (int i = 0; i < 30; i++)
            {
                requests.Add(GetAsync(app));
                await cluster.AdvanceAsync(RenderTime / 20);
                await EvictAsync(cluster, tag);
            }

            await Task.WhenAll(requests);
            _editions.ShouldBe(editions);
        });

    [Fact]
    public void Requests_share_their_renderings_while_the_cache_is_unavailable() =>
        VirtualCluster.Run(3, Add, async cluster =>
        {
            RequestDelegate app = Build(cluster, cluster.Nodes[0]);
            cluster.Partition(cluster.Nodes[0]);
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(10));

            await GetManyAsync(app);

            _editions.ShouldBeLessThanOrEqualTo(2);
        });

    [Fact]
    public void The_exception_of_an_aborted_request_does_not_reach_the_requests_that_wait_for_it() =>
        VirtualCluster.Run(2, Add, async cluster =>
        {
            RequestDelegate app = Build(cluster, cluster.Nodes[0]);
            using var abort = new CancellationTokenSource(RenderTime / 2, cluster.Time);
            Task<int> aborted = GetAsync(app, abort.Token);
            await cluster.AdvanceAsync(RenderTime / 4);

            (await GetManyAsync(app)).ShouldAllBe(edition => edition == 2);
            aborted.IsCanceled.ShouldBeTrue();
        });

    [Fact]
    public void Requests_that_are_aborted_while_they_wait_do_not_run_the_handler() =>
        VirtualCluster.Run(2, Add, async cluster =>
        {
            RequestDelegate app = Build(cluster, cluster.Nodes[0]);
            Task<int> rendering = GetAsync(app);
            await cluster.AdvanceAsync(RenderTime / 4);
            using var abort = new CancellationTokenSource(RenderTime / 4, cluster.Time);

            await Record.ExceptionAsync(
                () => Task.WhenAll(Enumerable.Range(0, 10).Select(_ => GetAsync(app, abort.Token))));

            (await rendering).ShouldBe(1);
            _editions.ShouldBe(1);
        });

    [Fact]
    public void Requests_for_an_uncacheable_page_wait_for_only_one_other_rendering() =>
        VirtualCluster.Run(2, Add, async cluster =>
        {
            _statusCode = StatusCodes.Status404NotFound;
            long start = cluster.Time.GetTimestamp();

            (await GetManyAsync(Build(cluster, cluster.Nodes[0]))).ShouldBeUnique();

            cluster.Time.GetElapsedTime(start).ShouldBeLessThan(3 * RenderTime);
        });

    [Fact]
    public void A_request_that_passes_the_middleware_again_does_not_wait_for_itself() =>
        VirtualCluster.Run(1, Add, async cluster =>
        {
            _statusCode = StatusCodes.Status404NotFound;
            RequestDelegate app = Build(cluster, cluster.Nodes[0]);

            int edition = await GetAsync(async context =>
            {
                await app(context);
                await app(context);
            });

            edition.ShouldBe(2);
        });

    [Fact]
    public void Requests_do_not_wait_if_their_policy_turns_locking_off() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddOutputCache().Services
            .AddOutputCache(options => options.AddBasePolicy(policy => policy.SetLocking(false))),
        async cluster => (await GetManyAsync(Build(cluster, cluster.Nodes[0]))).ShouldBeUnique());

    [Fact]
    public void A_store_that_replaces_Pinyons_still_has_hits() => VirtualCluster.Run(
        nodes: 1,
        pinyon =>
        {
            Add(pinyon);
            pinyon.Services.AddSingleton<IOutputCacheStore>(new DictionaryStore());
        },
        async cluster =>
        {
            RequestDelegate app = Build(cluster, cluster.Nodes[0]);
            await GetAsync(app);
            await cluster.AdvanceAsync(RenderTime);
            (await GetAsync(app)).ShouldBe(1);
        });

    private static void Add(PinyonBuilder pinyon) => pinyon.AddOutputCache()
        .Services.AddOutputCache(options => options.AddBasePolicy(policy => policy.Tag("pines")));

    private static Task<VirtualNode> AddClientWithoutLocalCacheAsync(VirtualCluster cluster) =>
        cluster.AddClientAsync(pinyon => Add(pinyon.Configure(options => options.EnableLocalCache = false)));

    private static ValueTask EvictAsync(VirtualCluster cluster, string tag) =>
        cluster.Nodes[0].Get<IOutputCacheStore>().EvictByTagAsync(tag, CancellationToken.None);

    private static Task<int[]> GetManyAsync(RequestDelegate app) =>
        Task.WhenAll(Enumerable.Range(0, 10).Select(_ => GetAsync(app)));

    private static async Task<int> GetAsync(RequestDelegate app, CancellationToken aborted = default)
    {
        await using var response = new CompletedResponse();
        var context = new DefaultHttpContext();
        context.Features.Set<IHttpResponseFeature>(response);
        context.Request.Method = "GET";
        context.Request.Path = "/pines";
        context.RequestAborted = aborted;
        await app(context);
        return int.Parse(context.Response.Headers["Edition"].ToString());
    }

    private RequestDelegate Build(VirtualCluster cluster, VirtualNode node)
    {
        var app = new ApplicationBuilder(node.Services);
        app.UseOutputCache().Run(async context =>
        {
            context.Response.StatusCode = _statusCode;
            context.Response.Headers["Edition"] = $"{++_editions}";
            await context.Response.Body.WriteAsync(new byte[1], context.RequestAborted);
            await Task.Delay(RenderTime, cluster.Time, context.RequestAborted);
        });
        return app.Build();
    }

    /// <summary>Runs the callbacks for the end of a request when it is disposed, as a web server does.</summary>
    private sealed class CompletedResponse : HttpResponseFeature, IAsyncDisposable
    {
        private readonly Stack<Func<Task>> _callbacks = [];

        public override void OnCompleted(Func<object, Task> callback, object state) =>
            _callbacks.Push(() => callback(state));

        public async ValueTask DisposeAsync()
        {
            foreach (Func<Task> callback in _callbacks) await callback();
        }
    }

    private sealed class DictionaryStore : IOutputCacheStore
    {
        private readonly Dictionary<string, byte[]> _pages = [];

        public ValueTask<byte[]?> GetAsync(string key, CancellationToken cancellationToken) =>
            new(_pages.GetValueOrDefault(key));

        public ValueTask SetAsync(
            string key, byte[] value, string[]? tags, TimeSpan validFor, CancellationToken cancellationToken)
        {
            _pages[key] = value;
            return default;
        }

        public ValueTask EvictByTagAsync(string tag, CancellationToken cancellationToken) =>
            throw new NotSupportedException();
    }
}
