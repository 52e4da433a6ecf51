using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.TestKit;

namespace Pinyon.AspNetCore.Tests.Distributed;

/// <summary>The output cache of ASP.NET Core on three instances.</summary>
public sealed class OutputCacheTests : IAsyncLifetime
{
    private readonly Instances _instances = new(1, 1, 1);
    private readonly HttpClient _client = new(new SocketsHttpHandler { UseProxy = false });
    private readonly SemaphoreSlim _served = new(0);
    private readonly TaskCompletionSource _isRendering = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _isWaiting = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _made;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(10)]
    [InlineData(200_000)]
    public async Task All_instances_serve_a_cached_response_until_its_tag_is_evicted(int length)
    {
        (await GetEverywhereAsync("/pines", length)).ShouldBe([1, 1, 1]);
        (await GetEverywhereAsync("/jays", length)).ShouldBe([2, 2, 2]);

        await StoreAt(2).EvictByTagAsync("pines", Token);

        (await GetEverywhereAsync("/pines", length)).ShouldBe([3, 3, 3]);
        (await GetEverywhereAsync("/jays", length)).ShouldBe([2, 2, 2]);
    }

    [Fact]
    public async Task An_expired_response_is_generated_again()
    {
        await GetEverywhereAsync("/pines");

        _instances.Clock.Advance(TimeSpan.FromMinutes(59));
        (await GetEverywhereAsync("/pines")).ShouldBe([1, 1, 1]);
        _instances.Clock.Advance(TimeSpan.FromMinutes(2));
        (await GetEverywhereAsync("/pines")).ShouldBe([2, 2, 2]);
    }

    [Fact]
    public async Task A_request_that_waits_for_an_aborted_one_renders_its_own_page()
    {
        await using var alone = new Instances(1);
        await alone.StartAsync(node => node.AddOutputCache(), Map);
        using var abort = new CancellationTokenSource();
        Uri url = alone.UrlOf(0, "/slow");
        Task first = _client.GetStringAsync(url, abort.Token);
        await _isRendering.Task.WaitAsync(Token);
        Task<string> second = _client.GetStringAsync(url, Token);
        await _isWaiting.Task.WaitAsync(Token);

        await abort.CancelAsync();

        (await second).ShouldBe("page");
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);
    }

    [Fact]
    public async Task A_response_too_large_for_the_group_is_served_uncached() =>
        (await GetEverywhereAsync("/pines", 4 << 20)).ShouldBe([1, 2, 3]);

    [Theory]
    [InlineData(16, 255)]
    [InlineData(17, 5)]
    [InlineData(2, 256)]
    public async Task Eviction_by_tag_works_for_any_number_and_length_of_tags(int count, int length)
    {
        string[] tags = [.. Enumerable.Range(0, count).Select(i => $"{i}".PadLeft(length))];
        await StoreAt(0).SetAsync("tagged", [1], tags, TimeSpan.FromHours(1), Token);
        await StoreAt(0).SetAsync("plain", [2], null, TimeSpan.FromHours(1), Token);
        (await StoreAt(1).GetAsync("tagged", Token)).ShouldBe([1]);

        await StoreAt(2).EvictByTagAsync(tags[^1], Token);

        (await StoreAt(1).GetAsync("tagged", Token)).ShouldBeNull();
        (await StoreAt(1).GetAsync("plain", Token)).ShouldBe([2]);
    }

    [Theory]
    [InlineData(100)]
    [InlineData(200_000)]
    public async Task TryGetAsync_flushes_the_value_into_the_pipe_on_every_instance(int length)
    {
        byte[] value = Segments.Bytes(length);
        await StoreAt(0).SetAsync("key", Segments.InTwo(value), new[] { "tag" }, TimeSpan.FromHours(1), Token);

        for (int i = 0; i < 3; i++)
        {
            var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 0));
            (await StoreAt(i).TryGetAsync("missing", pipe.Writer, Token)).ShouldBeFalse();
            (await StoreAt(i).TryGetAsync("key", pipe.Writer, Token)).ShouldBeTrue();
            pipe.Reader.TryRead(out ReadResult read).ShouldBeTrue();
            read.Buffer.ToArray().SequenceEqual(value).ShouldBeTrue();
        }
    }

    public ValueTask InitializeAsync() => new(_instances.StartAsync(
        node => node.AddOutputCache().Configure(options => options.MemoryBytes = 4 << 20), Map));

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await _instances.DisposeAsync();
        _served.Dispose();
    }

    private void Map(WebApplication app)
    {
        app.Use(async (context, next) =>
        {
            // A single instance looks up the page synchronously, so a pending request waits for the page.
            bool isSecond = _isRendering.Task.IsCompleted;
            Task request = next(context);
            if (isSecond) _isWaiting.TrySetResult();
            await request;
            _served.Release();   // a response is sent before it is stored
        });
        app.UseOutputCache();
        app.MapGet("/slow", RenderSlowlyAsync).CacheOutput();
        foreach (string name in new[] { "pines", "jays" })
        {
            app.MapGet($"/{name}", (int length) => $"{Interlocked.Increment(ref _made)}".PadLeft(length))
                .CacheOutput(policy => policy.Tag(name).Expire(TimeSpan.FromHours(1)).SetVaryByHost(false));
        }
    }

    // The first request ends when it is aborted, and writes nothing, like a JSON result.
    private async Task<string> RenderSlowlyAsync(CancellationToken aborted)
    {
        if (!_isRendering.TrySetResult()) return "page";
        Task never = new TaskCompletionSource().Task;
        await never.WaitAsync(aborted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return "";
    }

    private IOutputCacheBufferStore StoreAt(int number) =>
        (IOutputCacheBufferStore)_instances.Service<IOutputCacheStore>(number);

    private async Task<int[]> GetEverywhereAsync(string path, int length = 10)
    {
        int[] made = new int[3];
        for (int i = 0; i < made.Length; i++)
        {
            string body = await _client.GetStringAsync(_instances.UrlOf(i, $"{path}?length={length}"), Token);
            await _served.WaitAsync(Token);
            body.Length.ShouldBe(length);
            made[i] = int.Parse(body);
        }

        return made;
    }
}
