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
    public async Task Lock_ThatIsNeverReleased_IsRenewedUntilItsLimit()
    {
        (await TakeAsync(TimeSpan.Zero, Token)).ShouldNotBeNull();

        Pass(seconds: 29);
        (await TakeAsync(TimeSpan.Zero, Token)).ShouldBeNull();
        Pass(seconds: 2);
        (await TakeAsync(TimeSpan.Zero, Token)).ShouldNotBeNull();
    }

    [Fact]
    public async Task Lock_OfAFrozenHolder_MovesToAnotherCallerAndIsNotReleasedByTheOldHolder()
    {
        object? frozen = await TakeAsync(TimeSpan.Zero, Token);

        _instances.Clock.Advance(TimeSpan.FromSeconds(6));   // in one step: no renewal runs in between
        (await TakeAsync(TimeSpan.Zero, Token)).ShouldNotBeNull();
        await ReleaseAsync(frozen, Token);

        (await TakeAsync(TimeSpan.Zero, Token)).ShouldBeNull();
    }

    [Fact]
    public async Task Release_OfARenewedLockByACancelledCaller_FreesIt()
    {
        object? held = await TakeAsync(TimeSpan.Zero, Token);
        Pass(seconds: 3);

        await ReleaseAsync(held, new CancellationToken(canceled: true));

        (await TakeAsync(TimeSpan.Zero, Token)).ShouldNotBeNull();
    }

    [Fact]
    public async Task Waiters_OfAHeldLock_EndByTimeoutOrCancellation()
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
    public async Task WithPinyon_WithoutANode_ReportsWhatIsMissing()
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
