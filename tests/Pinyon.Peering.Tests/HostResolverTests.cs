using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;

namespace Pinyon.Peering.Tests;

public sealed class HostResolverTests
{
    private static readonly IPAddress[] Old = [IPAddress.Parse("10.0.0.1")];
    private static readonly IPAddress[] New = [IPAddress.Parse("10.0.0.2")];

    private readonly FakeTimeProvider _time = new();
    private readonly List<TaskCompletionSource<IPAddress[]>> _lookups = [];
    private readonly HostResolver _resolver;

    public HostResolverTests() => _resolver = new HostResolver(LookUpAsync, _time);

    [Fact]
    public async Task Callers_share_a_slow_first_lookup()
    {
        Task<IPAddress[]> first = ResolveAsync(waitSeconds: 0.6);
        Task<IPAddress[]> second = ResolveAsync(waitSeconds: 0.6);

        _lookups.ShouldHaveSingleItem().SetResult(Old);

        (await first).ShouldBe(Old);
        (await second).ShouldBe(Old);
    }

    [Fact]
    public async Task An_answer_that_comes_too_late_serves_the_next_caller()
    {
        await Assert.ThrowsAsync<SocketException>(() => ResolveAsync(waitSeconds: 3));
        _lookups[0].SetResult(Old);

        (await ResolveAsync(waitSeconds: 0.1)).ShouldBe(Old);
        _lookups[1].SetResult(New);
        (await ResolveAsync(waitSeconds: 0.1)).ShouldBe(New);
    }

    [Fact]
    public async Task A_prompt_answer_replaces_the_previous_one_at_once()
    {
        foreach (IPAddress[] answer in new[] { Old, New })
        {
            Task<IPAddress[]> resolving = ResolveAsync(waitSeconds: 0.05);
            _lookups[^1].SetResult(answer);
            (await resolving).ShouldBe(answer);
        }
    }

    private Task<IPAddress[]> LookUpAsync(string host)
    {
        _lookups.Add(new TaskCompletionSource<IPAddress[]>());
        return _lookups[^1].Task;
    }

    private Task<IPAddress[]> ResolveAsync(double waitSeconds)
    {
        Task<IPAddress[]> resolving = _resolver.ResolveAsync("cache", TestContext.Current.CancellationToken);
        _time.Advance(TimeSpan.FromSeconds(waitSeconds));
        return resolving;
    }
}
