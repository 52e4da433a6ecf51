using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.MinimalApp;

// Prints "ready", answers each line of standard input with a line of JSON, and stops when the input ends.
WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
builder.Logging.AddConsole(options => options.LogToStandardErrorThreshold = LogLevel.Trace);
new CacheSetup(builder.Services, builder.Configuration).Register();
await using WebApplication app = builder.Build();
if (app.Configuration["WriteAtStartup"] is { } key)
{
    await app.Services.GetRequiredService<HybridCache>().SetAsync(key, "value");
}

await app.StartAsync();
Console.WriteLine("ready");
using var input = new StreamReader(Console.OpenStandardInput());
while (await input.ReadLineAsync() is { } line)
{
    string[] words = line.Split(' ');
    var series = new CallSeries(app.Services, database: words[0]);
    Console.WriteLine(await series.RunAsync(perSecond: int.Parse(words[1]), calls: words[2..]));
}

await app.StopAsync();
