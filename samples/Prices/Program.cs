using Google.Protobuf.WellKnownTypes;
using Microsoft.Extensions.Caching.Hybrid;
using Pinyon;
using Prices;

// A minimal API that uses HybridCache. After one instance changes or removes a price, no instance returns the old one.
var builder = WebApplication.CreateBuilder(args);
builder.AddPinyon()
    .AddHybridCache()
    .AddSerializerFactory(new MessagePackSerializers())
    .AddSerializer(new ProtobufSerializer<Timestamp>());
var app = builder.Build();

// A folder with one file per price simulates a database that all instances share.
string folder = Directory.CreateDirectory(app.Configuration["Data"] ?? "data").FullName;
string FileOf(int id) => Path.Combine(folder, $"{id}.txt");

app.MapGet("/prices/{id:int}", (int id, HybridCache cache, CancellationToken token) =>
    cache.GetOrCreateAsync($"price:{id}", id, LoadAsync, tags: ["prices"], cancellationToken: token));

app.MapPut("/prices/{id:int}/{amount}", async (int id, string amount, HybridCache cache) =>
{
    // Update the database before invalidating the cache. Ignore cancellation, so that a client that disconnects between
    // the two steps cannot leave the old price in the cache.
    await File.WriteAllTextAsync(FileOf(id), amount, CancellationToken.None);
    await cache.RemoveAsync($"price:{id}", CancellationToken.None);
    await cache.SetAsync("changed", TimeProvider.System.GetUtcNow().ToTimestamp(), cancellationToken: default);
});

app.MapDelete("/prices", (HybridCache cache) => cache.RemoveByTagAsync("prices", CancellationToken.None));

app.MapGet("/changed", async (PinyonHybridCache cache, CancellationToken token) =>
    (await cache.TryGetAsync<Timestamp>("changed", cancellationToken: token)).Value?.ToDateTimeOffset());

await app.RunAsync();

async ValueTask<Price> LoadAsync(int id, CancellationToken token) =>
    new(File.Exists(FileOf(id)) ? await File.ReadAllTextAsync(FileOf(id), token) : null, Environment.ProcessId);
