// Stores a number under a key in each way that an application can, and reads it again.
using System.Text.Json;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Pinyon;
using Pinyon.UpgradeApp;

var lifetime = TimeSpan.FromHours(1);
WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
builder.Logging.AddFilter("Microsoft", LogLevel.Warning).AddFilter("Microsoft.Hosting", LogLevel.Information);
builder.Logging.AddSimpleConsole(options => options.TimestampFormat = "HH:mm:ss.fff ");
builder.Services.AddDbContextFactory<ItemContext>(options => options.UseNpgsql(builder.Configuration["Database"]));
builder.Services.AddDataProtection()
    .SetApplicationName("upgrade")
    .PersistKeysToFileSystem(new DirectoryInfo(builder.Configuration["KeyFolder"]!));
builder.Services.AddSession().AddOutputCache();
builder.AddPinyon(options => options.MemoryBytes = 64 << 20)
    .AddHybridCache(options =>
    {
        options.DefaultEntryOptions = new PinyonEntryOptions { Expiration = lifetime };
        options.CompressAboveBytes = 1000;
    })
    .AddTypedGroup<Item, ItemLoader>("items")
    .AddTypedGroup<Note>("notes")
    .AddBatchGroup<Guid, ItemContext, Order>("orders", Order.LoadAsync)
    .AddDistributedCache()
    .AddOutputCache()
    .AddEntityFrameworkCore<ItemContext>()
    .UseDatabaseDiscovery<ItemContext>();

WebApplication app = builder.Build();
var contexts = app.Services.GetRequiredService<IDbContextFactory<ItemContext>>();
app.UseDeveloperExceptionPage();
app.UseOutputCache();
app.UseSession();
app.MapPinyonHealth();
app.MapGet("/members", (PinyonNode node) => node.Members.Length);

// No code removes a row's entry, page or item. Only the commit invalidates them.
app.MapPut("/rows/{key}/{number:int}", SaveRowAsync);
app.MapGet("/rows/{key}", GetRowAsync);
app.MapPut("/pages/{key}/{number:int}", SaveRowAsync);
app.MapGet("/pages/{key}", GetRowAsync).CacheOutput(policy => policy.Expire(lifetime));
app.MapPut("/items/{key}/{number:int}", SaveRowAsync);
app.MapGet("/items/{key}", async (string key, ITypedGroup<Item> items) => (await items.GetAsync(key))?.Number);
app.MapPut("/orders/{key}/{number:int}", SaveRowAsync);
app.MapGet("/orders/{key}", async (string key, ITypedGroup<Guid, Order> orders) =>
    (await orders.GetAsync(Order.ToKey(key)))?.Number);

app.MapPut("/notes/{key}/{number:int}", async (string key, int number, ITypedGroup<Note> notes) =>
    await notes.SetAsync(key, new Note(number)));
app.MapGet("/notes/{key}", async (string key, ITypedGroup<Note> notes) => (await notes.GetAsync(key))?.Number);

app.MapPut("/objects/{key}/{number:int}", (string key, int number, HybridCache cache) =>
    cache.SetAsync(key, new Note(number)));
app.MapGet("/objects/{key}", async (string key, PinyonHybridCache cache) =>
    (await cache.TryGetAsync<Note>(key)).Value?.Number);

// These texts are long enough to be compressed.
app.MapPut("/texts/{key}/{number:int}", (string key, int number, HybridCache cache) =>
    cache.SetAsync(key, $"{number,5000}"));
app.MapGet("/texts/{key}", async (string key, PinyonHybridCache cache) =>
    (await cache.TryGetAsync<string>(key)).Value?.Trim());

app.MapPut("/bytes/{key}/{number:int}", (string key, int number, IDistributedCache cache) =>
    cache.SetAsync(key, JsonSerializer.SerializeToUtf8Bytes(number), new() { SlidingExpiration = lifetime }));
app.MapGet("/bytes/{key}", (string key, IDistributedCache cache) => cache.GetStringAsync(key));

app.MapPut("/sessions/{key}/{number:int}", async (string key, int number, HttpContext http) =>
{
    await http.Session.LoadAsync(http.RequestAborted);
    http.Session.SetInt32(key, number);
    await http.Session.CommitAsync(http.RequestAborted);
});
app.MapGet("/sessions/{key}", async (string key, HttpContext http) =>
{
    await http.Session.LoadAsync(http.RequestAborted);
    return http.Session.GetInt32(key);
});

await app.RunAsync();

async Task SaveRowAsync(string key, int number)
{
    await using ItemContext context = await contexts.CreateDbContextAsync();
    Item item = await context.Items.FindAsync(key) ?? context.Add(new Item { Id = key }).Entity;
    item.Number = number;
    await context.SaveChangesAsync();
}

// The response has the header "Loaded" if the factory has run.
async Task<int> GetRowAsync(string key, HybridCache cache, HttpResponse response)
{
    bool isLoaded = false;
    Item item = await cache.GetOrCreateAsync(key, async token =>
    {
        isLoaded = true;
        await using ItemContext context = await contexts.CreateDbContextAsync(token);
        return await context.Items.AsNoTracking().SingleAsync(row => row.Id == key, token);
    });
    if (isLoaded) response.Headers["Loaded"] = "true";
    return item.Number;
}
