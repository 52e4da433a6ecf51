using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Distributed;

/// <summary>Runs ASP.NET Core's output cache middleware in virtual time, with a page that takes two seconds.</summary>
public sealed class EvictionDuringRenderingTests
{
    private int _editions;

    [Theory]
    [InlineData("member", "pines", 2)]
    [InlineData("evicting member", "pines", 2)]
    [InlineData("client", "pines", 2)]
    [InlineData("client without a local cache", "pines", 2)]
    [InlineData("member", "jays", 1)]
    public void A_page_is_stored_unless_its_tag_is_evicted_while_it_renders(string renderer, string tag, int edition) =>
        VirtualCluster.Run(2, Add, async cluster =>
        {
            RequestDelegate app = Build(cluster, renderer switch
            {
                "evicting member" => cluster.Nodes[0],
                "member" => cluster.Nodes[1],
                _ => await cluster.AddClientAsync(pinyon =>
                    Add(pinyon.Configure(options => options.EnableLocalCache = renderer is "client"))),
            });

            Task<int> rendering = GetAsync(app);
            await EvictAfterOneSecondAsync(cluster, tag);

            (await rendering).ShouldBe(1);
            (await GetAsync(app)).ShouldBe(edition);
            (await GetAsync(Build(cluster, cluster.Nodes[0]))).ShouldBe(edition);
        });

    [Fact]
    public void A_request_after_the_eviction_does_not_share_the_page_that_is_still_rendering() =>
        VirtualCluster.Run(2, Add, async cluster =>
        {
            RequestDelegate app = Build(cluster, cluster.Nodes[1]);
            Task<int> rendering = GetAsync(app);
            await EvictAfterOneSecondAsync(cluster, "pines");

            (await Task.WhenAll(rendering, GetAsync(app))).ShouldBe([1, 2]);
        });

    private static void Add(PinyonBuilder pinyon) => pinyon.AddOutputCache()
        .Services.AddOutputCache(options => options.AddBasePolicy(policy => policy.Cache()));

    private static async Task EvictAfterOneSecondAsync(VirtualCluster cluster, string tag)
    {
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(1));
        await cluster.Nodes[0].Get<IOutputCacheStore>().EvictByTagAsync(tag, CancellationToken.None);
    }

    private static async Task<int> GetAsync(RequestDelegate app)
    {
        var context = new DefaultHttpContext { Request = { Method = "GET", Path = "/pines" } };
        await app(context);
        return int.Parse(context.Response.Headers["Edition"].ToString());
    }

    private RequestDelegate Build(VirtualCluster cluster, VirtualNode node)
    {
        var app = new ApplicationBuilder(node.Services);
        app.UseOutputCache().Run(async context =>
        {
            context.Response.Headers["Edition"] = $"{++_editions}";
            await context.Response.Body.WriteAsync(new byte[1], context.RequestAborted);
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(2));
            context.Features.Get<IOutputCacheFeature>()!.Context.Tags.Add("pines");
        });
        return app.Build();
    }
}
