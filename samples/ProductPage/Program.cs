// Serves product pages from a read-through cache. Any instance can serve a page, but only the instance that owns the
// page's key queries the database.
using Pinyon;
using ProductPage;

var builder = WebApplication.CreateBuilder(args);
builder.Services.AddSingleton<Catalog>();
builder.AddPinyon().AddGroup<PageLoader>("pages");

var app = builder.Build();
app.Services.GetRequiredService<Catalog>().Create();

app.MapGet("/products/{id:int}", async (int id, [FromKeyedServices("pages")] ICacheGroup pages) =>
    await pages.GetAsync($"{id}") is { } page ? Results.Bytes(page.Bytes, "text/html") : Results.NotFound());

app.MapPut("/products/{id:int}", async (
    int id, int cents, Catalog shop, [FromKeyedServices("pages")] ICacheGroup pages) =>
{
    // Update the database before removing the cached page. If a concurrent load has already read the old price, the
    // removal prevents that load's result from being cached.
    if (!shop.SetPrice(id, cents)) return Results.NotFound();
    await pages.RemoveAsync($"{id}");
    return Results.NoContent();
});

app.MapGet("/", (PinyonNode node) => new
{
    Members = node.Members.Length,
    MovingSlots = node.Statistics.Migration.SlotsMigrating + node.Statistics.Migration.SlotsImporting,
    Loads = node.GetGroup("pages").Statistics.LoadsDeduplicated,
});
app.Run();
