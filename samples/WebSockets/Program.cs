// The instances of this application share a cache, and talk to each other through WebSockets.
using Microsoft.Extensions.Caching.Hybrid;
using Pinyon;
using Pinyon.Advanced;
using WebSockets;

var builder = WebApplication.CreateBuilder(args);
builder.AddPinyon().AddHybridCache();
builder.Services.AddSingleton<IPeerTunnel, WebSocketTunnel>();
var app = builder.Build();

app.MapGet("/{name}", (string name, HybridCache cache) => cache.GetOrCreateAsync(
    name, _ => ValueTask.FromResult($"{name} was loaded by process {Environment.ProcessId}\n")));
app.Run();
