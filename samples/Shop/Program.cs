// A shop that runs as several instances. It knows only HybridCache and sessions: the configuration selects the cache.
using System.Runtime;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.Caching.Hybrid;
using Pinyon;
using Shop;

var builder = WebApplication.CreateBuilder(args);
var queries = new QueryCounter();
builder.Services.AddPooledDbContextFactory<ShopDatabase>(options =>
{
    options.AddInterceptors(queries);
    if (builder.Configuration.GetConnectionString("PostgreSql") is { } postgres)
    {
        options.UseNpgsql(postgres);
    }
    else
    {
        options.UseSqlite(builder.Configuration.GetConnectionString("Sqlite"));
    }
});
builder.Services.AddSession();

// Every instance must be able to decrypt the session cookie.
builder.Services.AddDataProtection().SetApplicationName("shop").PersistKeysToDbContext<ShopDatabase>();
builder.AddConfiguredCache();

var app = builder.Build();
SampleData.Create(app.Services.GetRequiredService<IDbContextFactory<ShopDatabase>>());

app.MapGet("/", () => Page(Html.Home()));
app.MapGet("/categories/{id:int}", async (int id, Catalog catalog, CancellationToken token) =>
    Page(await catalog.GetCategoryPageAsync(id, token)));
app.MapGet("/products/{id:int}", async (int id, Catalog catalog, CancellationToken token) =>
    Page(await catalog.GetProductPageAsync(id, token)));

// The same pages, rendered for each request from cached objects.
app.MapGet("/objects/categories/{id:int}", async (int id, Catalog catalog, CancellationToken token) =>
    Page(Html.Category(id, await catalog.GetOffersAsync(id, token))));
app.MapGet("/objects/products/{id:int}", async (int id, Catalog catalog, CancellationToken token) =>
    Page(Html.Product(await catalog.GetProductAsync(id, token))));

app.MapPut("/products/{id:int}/cents/{cents:int:min(1)}", async (int id, int cents, Catalog catalog) =>
    await catalog.SetPriceAsync(id, cents) is null ? Results.NotFound() : Results.NoContent());
if (app.Services.GetRequiredService<Catalog>() is TaggedCatalog)
{
    // With hand-written tags, another program that changes the database must report its changes.
    app.MapDelete("/tags/{tag}", (string tag, HybridCache cache) => cache.RemoveByTagAsync(tag));
}

app.UseWhen(
    context => context.Request.Path.StartsWithSegments("/cart", StringComparison.OrdinalIgnoreCase),
    cart => cart.UseSession());
app.MapPost("/cart/{id:int}", async (int id, HttpContext context, CancellationToken token) =>
{
    await context.Session.LoadAsync(token);
    string cart = $"{context.Session.GetString("cart")} {id}";
    context.Session.SetString("cart", cart);

    // Commit before responding, because the customer's next request may reach another instance.
    await context.Session.CommitAsync(token);
    return Results.Text($"Products in your cart:{cart}\n");
});

PinyonNode? node = app.Services.GetService<PinyonNode>();
app.MapGet("/status", () => new
{
    Environment.ProcessId,
    Queries = queries.Count,
    Members = node?.Members.Length,
    CompiledMethods = JitInfo.GetCompiledMethodCount(),
});
if (node is null)
{
    app.MapGet("/healthz/ready", () => "ready");
}
else
{
    app.MapPinyonHealth();
    app.MapHealthChecks("/health");
    app.MapHealthChecks("/healthz/listener", new() { Predicate = check => check.Name.Contains("postgresql") });
}

app.Run();

static IResult Page(string html) => html.Length == 0 ? Results.NotFound() : Results.Content(html, "text/html");
