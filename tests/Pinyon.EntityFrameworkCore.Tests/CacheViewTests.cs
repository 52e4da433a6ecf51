using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Components;
using Microsoft.AspNetCore.Components.Rendering;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.HttpResults;
using Microsoft.Extensions.Logging;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests Blazor's <see cref="CacheView"/>, whose content renders outside the cache's factory.</summary>
public sealed class CacheViewTests
{
    [Theory]
    [InlineData(false, false, "0")]
    [InlineData(true, false, "7")]
    [InlineData(true, true, "7")]
    public async Task A_view_is_cached_unless_commits_are_expected_to_invalidate_it(
        bool tracks, bool isLocalOnly, string expected)
    {
        await using Shop shop = await Shop.StartAsync();
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.Services.AddSingleton<IDataProtectionProvider>(new EphemeralDataProtectionProvider());
        builder.Services.AddDbContext<ShopContext>(shop.UseDatabase).AddRazorComponents();
        PinyonBuilder pinyon = builder.Services.AddPinyon(options => options.MemoryBytes = 64 << 20)
            .AddHybridCache(options => options.DefaultEntryOptions = new() { IsLocalOnly = isLocalOnly });
        if (tracks) pinyon.AddEntityFrameworkCore<ShopContext>();
        await using WebApplication app = builder.Build();
        await using AsyncServiceScope writer = app.Services.CreateAsyncScope();
        for (int i = 0; i < 2; i++) (await RenderAsync(app.Services)).ShouldBe("0");

        Workload.Changes["update by key"](writer.ServiceProvider.GetRequiredService<ShopContext>(), 1, 7);

        (await RenderAsync(app.Services)).ShouldBe(expected);
    }

    private static async Task<string> RenderAsync(IServiceProvider services)
    {
        await using AsyncServiceScope scope = services.CreateAsyncScope();
        using var body = new MemoryStream();
        var context = new DefaultHttpContext
        {
            RequestServices = scope.ServiceProvider,
            Request = { Method = "GET", Scheme = "http", Host = new("shop"), Path = "/" },
            Response = { Body = body },
        };
        await new RazorComponentResult<Page>().ExecuteAsync(context);
        await context.Response.BodyWriter.FlushAsync();
        return Encoding.UTF8.GetString(body.ToArray());
    }

    internal sealed class Page : ComponentBase
    {
        protected override void BuildRenderTree(RenderTreeBuilder builder)
        {
            builder.OpenComponent<CacheView>(0);
            builder.AddComponentParameter(1, nameof(CacheView.ExpiresAfter), (TimeSpan?)TimeSpan.FromHours(1));
            builder.AddComponentParameter(2, nameof(CacheView.ChildContent), (RenderFragment)(content =>
            {
                content.OpenComponent<Price>(0);
                content.CloseComponent();
            }));
            builder.CloseComponent();
        }
    }

    internal sealed class Price(ShopContext db) : ComponentBase
    {
        protected override void BuildRenderTree(RenderTreeBuilder builder) =>
            builder.AddContent(0, db.Products.Find(1)!.Cents);
    }
}
