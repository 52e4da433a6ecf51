using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;

namespace Pinyon.AspNetCore.Tests.Distributed;

/// <summary>Instances of a web application in this process, whose nodes talk over loopback.</summary>
/// <param name="weights">The weight of each node, or 0 for a client.</param>
internal sealed class Instances(params int[] weights) : IAsyncDisposable
{
    private readonly List<WebApplication> _all = [];

    public StillClock Clock { get; } = new();

    /// <summary>The clock that the instances use instead of <see cref="Clock"/>, if any.</summary>
    public TimeProvider? Time { get; init; }

    public WebApplication this[int number] => _all[number % _all.Count];

    public static Member MemberAt(int number, int port, int weight = 1) =>
        new($"n{number}", $"127.0.0.1:{port}", weight);

    public static WebApplication Build(int number, Member[] members, TimeProvider time, Action<PinyonBuilder> add)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new() { EnvironmentName = "Production" });
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Services.AddRoutingCore().AddSingleton(time);
        add(builder.AddPinyon(options =>
        {
            options.Name = $"n{number}";
            if (!members.Any(member => member.Name == options.Name)) options.Servers = $"{members[0].Address}";
            options.MemoryBytes = 64 << 20;
            options.RequestTimeout = TimeSpan.FromSeconds(30);
            options.MigratesSlots = false;
            Array.ForEach(members, options.Members.Add);
        }));
        return builder.Build();
    }

    /// <summary>Returns keys that a member owns.</summary>
    public static IEnumerable<string> KeysOf(WebApplication app, int member) => Enumerable.Range(0, 100_000)
        .Select(i => $"key-{i}")
        .Where(key => app.Services.GetRequiredService<PinyonNode>().GetOwner(key).Name == $"n{member}");

    public async Task StartAsync(Action<PinyonBuilder> add, Action<WebApplication>? map = null)
    {
        Member[] members = [.. weights.Index()
            .Where(each => each.Item > 0)
            .Select(each => MemberAt(each.Index, TestKit.Processes.Ports.Next(), each.Item))];
        for (int i = 0; i < weights.Length; i++)
        {
            _all.Add(Build(i, members, Time ?? Clock, add));
            map?.Invoke(_all[i]);
        }

        foreach ((WebApplication app, _) in _all.Zip(weights).OrderBy(each => each.Second == 0))
        {
            await app.StartAsync(TestContext.Current.CancellationToken);
        }
    }

    public T Service<T>(int number)
        where T : notnull => this[number].Services.GetRequiredService<T>();

    public Uri UrlOf(int number, string path) => new(this[number].Urls.Single() + path);

    public async ValueTask DisposeAsync()
    {
        foreach (WebApplication app in _all) await app.DisposeAsync();
    }
}
