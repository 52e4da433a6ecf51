using System.Text;
using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.NearCaching;

namespace Pinyon.Tests.Operations;

/// <summary>
/// Tests the two rules of <c>KeyWriter</c> with real threads. Each test stops one operation at every reading of the
/// owner's clock in turn, and runs a rival operation meanwhile. The single-threaded simulation cannot do that.
/// </summary>
[Trait("Tier", "integration")]
public sealed class WriteRaceTests
{
    private static readonly CacheValue Old = new("old"u8.ToArray());
    private static readonly CacheValue New = new("new"u8.ToArray());

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task A_write_that_overlaps_a_migration_reaches_the_new_owner(bool isProcedure) => RaceAsync(async race =>
    {
        Member[] members = [TestCluster.MemberNamed("a"), TestCluster.MemberNamed("b")];
        var transport = new InProcessTransport(TimeProvider.System);
        await using PinyonNode owner = Start(members[0], race.OnClockRead);
        await using PinyonNode heir = Start(members[1], static () => { });
        CacheKey key = TestCluster.KeysOf(owner, "a").First();
        await GetGroup(heir).SetAsync(key, Old, Token);

        await race.RunAsync(() => WriteAsync(GetGroup(owner), key, isProcedure), () => owner.LeaveAsync(Token));

        Decode(await GetGroup(heir).GetAsync(key, Token)).ShouldBe("new");

        PinyonNode Start(Member member, Action onClockRead)
        {
            var node = new PinyonNode(new PinyonNodeOptions
            {
                Name = member.Name,
                Membership = new StaticMembership(members),
                Transport = transport.CreateSender(member, TimeProvider.System),
                MemoryBytes = 4 << 20,
                TimeProvider = new WatchedTimeProvider(TimeProvider.System, onClockRead),

                // Invalidating near caches takes the keys' locks too, which would hide a missing drain.
                Groups = [new() { Name = PinyonNodeOptions.DefaultGroup, EnableNearCache = false, ReplicaCount = 0 }],
            });
            transport.Listen(member, node.Handler);
            return node;
        }
    });

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    public Task A_read_that_overlaps_a_write_leaves_no_stale_copy(bool stopsRead, bool isProcedure) =>
        RaceAsync(async race =>
        {
            await using var cluster = new NearCacheCluster { OnOwnerClockRead = race.OnClockRead };
            await cluster.SetAsync('a', "old");
            Func<Task> read = () => cluster.GetAsync('b');
            Func<Task> write = () => WriteAsync(cluster.On('a'), cluster.Key, isProcedure);

            await (stopsRead ? race.RunAsync(read, write) : race.RunAsync(write, read));

            (await cluster.GetAsync('b')).ShouldBe("new");
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task A_lease_that_overlaps_a_write_cannot_replace_the_value(bool stopsLease) => RaceAsync(async race =>
    {
        await using var cluster = new NearCacheCluster { OnOwnerClockRead = race.OnClockRead };
        CacheGroup group = cluster.On('a');
        LoadLeaseToken? token = null;
        Func<Task> lease = async () =>
            token = (await group.GetOrLeaseAsync(cluster.Key, TimeSpan.FromMinutes(1), Token)).Lease;
        Func<Task> write = () => cluster.SetAsync('a', "new");

        await (stopsLease ? race.RunAsync(lease, write) : race.RunAsync(write, lease));
        if (token is not null) await group.TrySetAsync(cluster.Key, Old, WriteCondition.IfLeased(token.Value), Token);

        (await cluster.GetAsync('a')).ShouldBe("new");
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task A_load_that_overlaps_a_write_cannot_replace_the_value(bool stopsLoad) => RaceAsync(async race =>
    {
        var origin = new TaskCompletionSource<LoadResult>();
        var group = new GroupOptions { Name = PinyonNodeOptions.DefaultGroup, Loader = (_, _, _) => new(origin.Task) };
        await using var cluster = new NearCacheCluster(group) { OnOwnerClockRead = race.OnClockRead };
        Task get = Task.CompletedTask;
        Func<Task> load = () => Task.FromResult(get = cluster.On('a').GetAsync(cluster.Key, Token).AsTask());
        Func<Task> write = () => cluster.SetAsync('a', "new");

        await (stopsLoad ? race.RunAsync(load, write) : race.RunAsync(write, load));
        origin.SetResult(LoadResult.Found(Old.Bytes));
        await get;

        (await cluster.GetAsync('a')).ShouldBe("new");
    });

    private static CacheGroup GetGroup(PinyonNode node) => node.GetGroup(PinyonNodeOptions.DefaultGroup);

    private static string? Decode(CacheEntry? entry) => Encoding.ASCII.GetString((entry?.Bytes ?? default).Span);

    private static Task WriteAsync(CacheGroup group, CacheKey key, bool isProcedure)
    {
        using (ProcedureContext context = group.Api.CreateProcedureContext(ProcedureKind.Update))
        {
            context.Declare(key);
            if (isProcedure && context.TryBegin())
            {
                return Task.FromResult(context.Set(key.Bytes.Span, New.Bytes.Span, default));
            }
        }

        return group.SetAsync(key, New, Token).AsTask();
    }

    private static async Task RaceAsync(Func<Race, Task> test)
    {
        // A rival whose code is still being compiled would seem blocked, so the first race has no stop.
        await test(new Race(stop: 0));
        int stop = 0;
        Race race;
        do
        {
            race = new Race(++stop);
            await test(race).WaitAsync(TimeSpan.FromMinutes(1), TimeProvider.System, Token);
        }
        while (race.HasStopped);

        stop.ShouldBeGreaterThan(2, "the operation should have been stopped several times");
    }

    /// <summary>Stops an operation at one reading of the clock, until a rival has ended or seems blocked.</summary>
    private sealed class Race(int stop)
    {
        private static readonly TimeSpan BlockedTimeout = TimeSpan.FromMilliseconds(200);

        private readonly AsyncLocal<bool> _isOperation = new();
        private readonly TaskCompletionSource _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private Task _rival = Task.CompletedTask;
        private int _readings;

        public bool HasStopped { get; private set; }

        public async Task RunAsync(Func<Task> operation, Func<Task> rival)
        {
            _rival = Task.Run(async () =>
            {
                await _stopped.Task;
                await rival();
            });
            _isOperation.Value = true;
            await Task.Factory.StartNew(operation, Token, TaskCreationOptions.LongRunning, TaskScheduler.Default)
                .Unwrap();
            _stopped.TrySetResult();
            await _rival;
        }

        public void OnClockRead()
        {
            if (!_isOperation.Value || Interlocked.Increment(ref _readings) != stop) return;
            HasStopped = _stopped.TrySetResult();
            if (HasStopped) SpinWait.SpinUntil(() => _rival.IsCompleted, BlockedTimeout);
        }
    }
}
