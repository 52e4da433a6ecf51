using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.Tests.Distributed;
using ZiggyCreatures.Caching.Fusion;
using ZiggyCreatures.Caching.Fusion.Locking.Distributed;

namespace Pinyon.AspNetCore.Tests.Fusion;

public sealed class ClusterLockerTests : IAsyncLifetime
{
    private readonly Instances _instances = new(1);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private IFusionCacheDistributedLocker Locker { get; set; } = null!;

    [Fact]
    public async Task An_unreleased_lock_is_renewed_until_its_maximum_duration()
    {
        (await TakeAsync(TimeSpan.Zero, Token)).ShouldNotBeNull();

        Pass(seconds: 29);
        (await TakeAsync(TimeSpan.Zero, Token)).ShouldBeNull();
        Pass(seconds: 2);
        (await TakeAsync(TimeSpan.Zero, Token)).ShouldNotBeNull();
    }

    [Fact]
    public async Task A_frozen_holder_loses_the_lock_and_its_late_release_has_no_effect()
    {
        object? frozen = await TakeAsync(TimeSpan.Zero, Token);

        _instances.Clock.Advance(TimeSpan.FromSeconds(6));   // in one step: no renewal runs in between
        (await TakeAsync(TimeSpan.Zero, Token)).ShouldNotBeNull();
        await ReleaseAsync(frozen, Token);

        (await TakeAsync(TimeSpan.Zero, Token)).ShouldBeNull();
    }

    [Fact]
    public async Task A_cancelled_caller_can_still_release_a_renewed_lock()
    {
        object? held = await TakeAsync(TimeSpan.Zero, Token);
        Pass(seconds: 3);

        await ReleaseAsync(held, new CancellationToken(canceled: true));

        (await TakeAsync(TimeSpan.Zero, Token)).ShouldNotBeNull();
    }

    [Fact]
    public async Task Waiting_for_a_held_lock_ends_on_timeout_or_cancellation()
    {
        using var leaving = new CancellationTokenSource();
        await TakeAsync(TimeSpan.Zero, Token);
        Task<object?> limited = TakeAsync(TimeSpan.FromSeconds(2), Token);
        Task<object?> endless = TakeAsync(Timeout.InfiniteTimeSpan, leaving.Token);
        limited.IsCompleted.ShouldBeFalse();

        Pass(seconds: 2);
        await leaving.CancelAsync();

        (await limited).ShouldBeNull();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => endless);
    }

    [Fact]
    public async Task WithPinyon_without_a_node_tells_the_user_to_call_AddPinyon()
    {
        var services = new ServiceCollection();
        services.AddFusionCache().WithSystemTextJsonSerializer().WithPinyon();
        await using ServiceProvider provider = services.BuildServiceProvider();

        Should.Throw<InvalidOperationException>(() => provider.GetService<IFusionCache>())
            .Message.ShouldContain("Call AddPinyon()");
    }

    public async ValueTask InitializeAsync()
    {
        IFusionCacheBuilder? cache = null;
        await _instances.StartAsync(node => cache = node.Services.AddFusionCache().WithPinyon());
        Locker = cache!.DistributedLockerFactory!(_instances[0].Services);
    }

    public ValueTask DisposeAsync() => _instances.DisposeAsync();

    private void Pass(int seconds)
    {
        for (int i = 0; i < seconds; i++) _instances.Clock.Advance(TimeSpan.FromSeconds(1));
    }

    private Task<object?> TakeAsync(TimeSpan timeout, CancellationToken token) =>
        Locker.AcquireLockAsync("cache", "", "", "key", "lock", timeout, logger: null, token).AsTask();

    private ValueTask ReleaseAsync(object? held, CancellationToken token) =>
        Locker.ReleaseLockAsync("cache", "", "", "key", "lock", held, logger: null, token);
}
