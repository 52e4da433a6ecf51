using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;

namespace Pinyon.AspNetCore.Tests.Distributed;

/// <summary>The sessions of ASP.NET Core, with a client that gets another instance for each request.</summary>
public sealed class SessionTests : IAsyncDisposable
{
    private readonly Instances _instances = new(1, 1, 1);
    private readonly DirectoryInfo _keys = Directory.CreateTempSubdirectory("pinyon-keys-");
    private readonly HttpClient _client = new(new SocketsHttpHandler { UseProxy = false });
    private readonly SemaphoreSlim _served = new(0);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("/loaded")]
    [InlineData("/blocking")]
    public async Task A_session_continues_across_instances_until_its_idle_timeout(string path)
    {
        await StartAsync(() => _keys);
        for (int i = 0; i < 4; i++) (await GetAsync(i, path)).ShouldBe(i + 1);

        _instances.Clock.Advance(TimeSpan.FromMinutes(15));
        await GetAsync(1, "/other");
        _instances.Clock.Advance(TimeSpan.FromMinutes(15));
        (await GetAsync(2, path)).ShouldBe(5);

        _instances.Clock.Advance(TimeSpan.FromMinutes(21));
        (await GetAsync(0, path)).ShouldBe(1);
    }

    [Fact]
    public async Task A_session_restarts_on_each_instance_without_shared_data_protection_keys()
    {
        int number = 0;
        await StartAsync(() => _keys.CreateSubdirectory($"{number++}"));

        for (int i = 0; i < 3; i++) (await GetAsync(i, "/loaded")).ShouldBe(1);
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await _instances.DisposeAsync();
        _served.Dispose();
        _keys.Delete(recursive: true);
    }

    private static string Count(ISession session)
    {
        int visits = (session.GetInt32("visits") ?? 0) + 1;
        session.SetInt32("visits", visits);
        return $"{visits}";
    }

    private Task StartAsync(Func<DirectoryInfo> keys) => _instances.StartAsync(
        node => node.AddDistributedCache().Services.AddSession()
            .AddDataProtection().SetApplicationName("shop").PersistKeysToFileSystem(keys()),
        app =>
        {
            app.Use(async (context, next) =>
            {
                await next(context);
                _served.Release();   // a response is sent before its session is stored
            });
            app.UseSession();
            app.MapGet("/other", () => "0");
            app.MapGet("/blocking", (HttpContext context) => Count(context.Session));
            app.MapGet("/loaded", async (HttpContext context, CancellationToken token) =>
            {
                await context.Session.LoadAsync(token);
                return Count(context.Session);
            });
        });

    private async Task<int> GetAsync(int instance, string path)
    {
        string body = await _client.GetStringAsync(_instances.UrlOf(instance, path), Token);
        await _served.WaitAsync(Token);
        return int.Parse(body);
    }
}
