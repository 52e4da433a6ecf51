using Pinyon.AspNetCore.Tests.Distributed;
using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.Testing;
using Pinyon.TestKit;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests on which threads the factory and the callers of another member's missing key run.</summary>
[Collection(typeof(RunsAlone))]
public sealed class MissThreadTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(20);

    private int _threadChanges = -1;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public void The_factory_runs_on_the_thread_that_has_received_the_miss() => VirtualCluster.Run(
        nodes: 2,
        pinyon => pinyon.AddHybridCache(options => options.OnEvent = happened =>
        {
            if (happened.Kind is HybridCacheEventKind.Miss) _ = CountThreadChangesAsync();
        }),
        async cluster =>
        {
            cluster.Delay(cluster.GetOwner("key"), TimeSpan.FromMilliseconds(1));

            int changes = await GetRemoteCache(cluster, "key")
                .GetOrCreateAsync("key", _ => new ValueTask<int>(_threadChanges), cancellationToken: Cancellation);

            changes.ShouldBe(0);
        });

    [Fact]
    public void A_lone_caller_continues_on_the_thread_that_has_received_the_acknowledgement() => VirtualCluster.Run(
        nodes: 2,
        pinyon => pinyon.AddHybridCache(),
        async cluster =>
        {
            cluster.Network.BeforeReply = async (member, request) =>
            {
                await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(1));
                if (request.Operation is PeerOperation.SetWithLoadLease) _ = CountThreadChangesAsync();
            };

            await GetRemoteCache(cluster, "key")
                .GetOrCreateAsync("key", _ => new ValueTask<int>(7), cancellationToken: Cancellation);

            _threadChanges.ShouldBe(0);
        });

    [Fact]
    public async Task A_caller_can_leave_while_its_factory_blocks()
    {
        await using Instances apps = await StartAsync();
        foreach (string key in GetKeys(apps))
        {
            var started = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
            var released = new TaskCompletionSource();
            using var caller = new CancellationTokenSource();
            Task<bool> call = apps.Service<PinyonHybridCache>(0).GetOrCreateAsync(
                key,
                _ =>
                {
                    started.SetResult(Thread.CurrentThread.IsThreadPoolThread && !IoThread.IsInUse);
                    return new ValueTask<bool>(released.Task.Wait(2 * Patience, Cancellation));
                },
                cancellationToken: caller.Token).AsTask();
            (await started.Task).ShouldBeTrue();

            await caller.CancelAsync();

            await Should.ThrowAsync<OperationCanceledException>(call.WaitAsync(Patience, Cancellation));
            released.SetResult();
        }
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_factory_that_blocks_for_longer_than_its_lease_runs_once_in_the_cluster()
    {
        await using Instances apps = await StartAsync();
        string[] keys = [.. Instances.KeysOf(apps[0], member: 1).Take(2)];
        await GetAsync(instance: 0, keys[0], () => "warm-up");
        Task<string>? other = null;

        await GetAsync(instance: 0, keys[1], () =>
        {
            other = GetAsync(instance: 1, keys[1], () => "second");
            other.Wait(TimeSpan.FromMilliseconds(1.5 * LoadLease.RenewalTimeout), Cancellation);
            return "first";
        });

        (await other!).ShouldBe("first");

        Task<string> GetAsync(int instance, string key, Func<string> factory) => apps
            .Service<PinyonHybridCache>(instance)
            .GetOrCreateAsync(key, _ => new ValueTask<string>(factory()), cancellationToken: Cancellation)
            .AsTask();
    }

    [Fact]
    public async Task A_caller_that_blocks_after_its_load_delays_no_caller_that_has_joined_it()
    {
        int misses = 0;
        await using Instances apps = await StartAsync(happened =>
            Interlocked.Add(ref misses, happened.Kind is HybridCacheEventKind.Miss ? 1 : 0));
        foreach (string key in GetKeys(apps))
        {
            var started = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            var loaded = new TaskCompletionSource<int>();
            var hasJoinerEnded = new TaskCompletionSource();
            misses = 0;
            var initiator = Task.Run(async () =>
            {
                await GetAsync();
                return hasJoinerEnded.Task.Wait(Patience, Cancellation);
            });
            await started.Task;
            Task<int> joiner = GetAsync().AsTask();
            await Wait.UntilAsync(() => Volatile.Read(ref misses) == 2);

            loaded.SetResult(7);

            (await joiner).ShouldBe(7);
            hasJoinerEnded.SetResult();
            (await initiator).ShouldBeTrue();

            ValueTask<int> GetAsync() => apps.Service<PinyonHybridCache>(0).GetOrCreateAsync(
                key,
                _ =>
                {
                    started.SetResult();
                    return new ValueTask<int>(loaded.Task);
                },
                cancellationToken: Cancellation);
        }
    }

    [Fact]
    public async Task A_caller_does_not_continue_under_the_lock_of_the_code_that_completes_its_factory()
    {
        await using Instances apps = await StartAsync();
        var gate = new Lock();
        foreach (string key in GetKeys(apps))
        {
            var started = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            var loaded = new TaskCompletionSource<int>();
            var holdsLock = Task.Run(async () =>
            {
                await apps.Service<PinyonHybridCache>(0).GetOrCreateAsync(
                    key,
                    _ =>
                    {
                        started.SetResult();
                        return new ValueTask<int>(loaded.Task);
                    },
                    cancellationToken: Cancellation);
                return gate.IsHeldByCurrentThread;
            });
            await started.Task;

            await Task.Run(
                () =>
                {
                    lock (gate) loaded.SetResult(7);
                },
                Cancellation);

            (await holdsLock).ShouldBeFalse();
        }
    }

    private static PinyonHybridCache GetRemoteCache(VirtualCluster cluster, string key) =>
        cluster.Nodes.Single(node => node != cluster.GetOwner(key)).Get<PinyonHybridCache>();

    // The first calls are slow, so that their replies can arrive before they wait.
    private static IEnumerable<string> GetKeys(Instances apps) =>
        [.. Instances.KeysOf(apps[0], member: 1).Take(5), .. Instances.KeysOf(apps[0], member: 0).Take(5)];

    private static async Task<Instances> StartAsync(Action<HybridCacheEvent>? onEvent = null)
    {
        var apps = new Instances(1, 1) { Time = TimeProvider.System };
        await apps.StartAsync(pinyon => pinyon.AddHybridCache(options => options.OnEvent = onEvent));
        return apps;
    }

    // In virtual time, a change of threads is a pass through the queue of the test's context.
    private async Task CountThreadChangesAsync()
    {
        for (_threadChanges = 0; _threadChanges < 20; _threadChanges++) await Task.Yield();
    }
}
