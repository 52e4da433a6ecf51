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
Stack<BackgroundCalls> background = [];
while (await ReadLineAsync() is { } line)
{
    Console.WriteLine(await ExecuteAsync(line.Split(' ')));
}

await app.StopAsync();

// StreamReader.ReadLineAsync would block a pool thread, which the cache needs, until the next line arrives.
Task<string?> ReadLineAsync() => Task.Factory.StartNew(
    input.ReadLine, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

async Task<string> ExecuteAsync(string[] words)
{
    if (words is ["start", string database, string perSecond, .. string[] calls])
    {
        background.Push(new BackgroundCalls(new CallSeries(app.Services, database), int.Parse(perSecond), calls));
        return "{}";
    }

    if (words is ["stop"])
    {
        using BackgroundCalls latest = background.Pop();
        return await latest.StopAsync();
    }

    var series = new CallSeries(app.Services, database: words[0]);
    return await series.RunAsync(perSecond: int.Parse(words[1]), calls: words[2..]);
}
