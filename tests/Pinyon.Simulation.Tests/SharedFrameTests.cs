using System.Runtime.InteropServices;
using System.Text;
using Pinyon.FrontEnds;
using Pinyon.Messages;
using Pinyon.Ordering;
using Pinyon.Placement;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.TestKit;
using Pinyon.TestKit.Network;
using Pinyon.Testing.InProcess;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Tests that the callers who share a frame do not affect each other. Callers on the nodes a and b use keys of node c,
/// over real peer connections in virtual time.
/// </summary>
public sealed class SharedFrameTests
{
    private const int RoundTripMilliseconds = 2;
    private const int LoadMilliseconds = 500;

    private static readonly Member[] Members = [.. "abcde".Select(name => new Member($"{name}", $"{name}:1"))];
    private static readonly Member Owner = Members[2];
    private static readonly CacheValue Value = new("nut"u8.ToArray());

    private readonly ManualTimeProvider _time = new();
    private readonly SimulatedNetwork _network;
    private readonly List<PinyonNode> _nodes = [];
    private readonly List<(Member To, PeerRequest Request)> _received = [];

    /// <summary>The arguments of the procedure calls that have run on any node.</summary>
    private readonly List<string> _calls = [];
    private int _frameDelay;
    private int _frameReplyDelay;
    private int _callsBeforeFrameReply;
    private int _nextKey;

    public SharedFrameTests() =>
        _network = new SimulatedNetwork(_time, () => TimeSpan.FromMilliseconds(1)) { BytesPerSecond = 100 << 20 };

    private CacheGroup[] Callers => [.. _nodes.Take(2).Select(node => node.GetGroup("g"))];

    private int FrameCount => _received.Count(each => each.Request.Header.IsSharedFrame);

    [Fact]
    public void The_callers_of_one_turn_share_one_frame_and_wait_for_no_timer() => Run(async () =>
    {
        CacheKey[] keys = await StoreAsync(20);

        double[] times =
            await Task.WhenAll(Callers.SelectMany(caller => keys.Select(key => TimeHitAsync(caller, key))));

        times.ShouldAllBe(time => time < RoundTripMilliseconds + 1);
        _received.Count(each => each.Request.Operation is PeerOperation.Load).ShouldBe(2);
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_reads_of_objects_share_a_frame_unless_they_ask_for_a_copy(bool loads) => Run(async () =>
    {
        CacheKey[] keys = await StoreAsync(20);
        L2Cache l2 = Callers[0].Api.L2;

        L2Result[] results = await Task.WhenAll(keys.Index().Select(each =>
            l2.ReadAsync(new(each.Item, IsForL1: each.Index == 0) { Loads = loads }, default).AsTask()));

        results.ShouldAllBe(result => result.HasValue && result.Entry!.Value.Bytes.Length == 3);
        (FrameCount, _received.Count(each => each.Request.Operation.IsNearCacheable())).ShouldBe((1, 2));
    });

    [Fact]
    public void Batches_of_objects_share_a_frame_and_get_their_own_loads_and_errors() => Run(async () =>
    {
        CacheKey[][] batches = [await StoreAsync(2), [.. await StoreAsync(1), NextKey(), NextKey("failing")]];
        L2Cache l2 = Callers[0].Api.L2;

        (L2Result Result, CacheException? Error)[][] results =
            await Task.WhenAll(batches.Select(keys =>
                l2.LoadManyAsync([.. keys.Select(key => new L2Request(key, IsForL1: false))], default).AsTask()));

        FrameCount.ShouldBe(1);
        results.SelectMany(batch => batch).Select(each => each.Error is null ? each.Result.Entry?.Status : null)
            .ShouldBe([.. Enumerable.Repeat(CacheEntryStatus.Hit, 3), CacheEntryStatus.Loaded, null]);
        results[1][2].Error.ShouldNotBeNull().Failure.ShouldBe(CacheFailure.LoadFailed);
    });

    [Fact]
    public void A_frame_returns_the_metadata_of_an_entry() => Run(async () =>
    {
        CacheKey key = NextKey();
        await Callers[0].SetAsync(
            key, Value with { Flags = 7, ContentType = "a/b", TimeToLive = TimeSpan.FromHours(1) });

        CacheEntry entry = (await Callers[1].GetAsync(key))!.Value;

        FrameCount.ShouldBe(1);
        (entry.Flags, entry.ContentType).ShouldBe((7u, "a/b"));
        entry.Version.ShouldBe((await _nodes[2].GetGroup("g").GetAsync(key))!.Value.Version);
        entry.TimeToLive!.Value.TotalMinutes.ShouldBeInRange(50, 60);
    });

    [Theory]
    [InlineData("slow")]
    [InlineData("failing")]
    public void A_load_neither_delays_nor_fails_the_other_callers(string prefix) => Run(async () =>
    {
        CacheKey[] keys = await StoreAsync(1);
        TimeSpan start = _time.Elapsed;
        Task<CacheEntry?>[] loads = [.. Callers.Select(caller => caller.GetAsync(NextKey(prefix)).AsTask())];

        double[] times = await Task.WhenAll(Callers.Select(caller => TimeHitAsync(caller, keys[0])));
        await EndAsync(Task.WhenAll(loads));

        times.ShouldAllBe(time => time < RoundTripMilliseconds + 1);
        loads.ShouldAllBe(load => prefix == "slow" ? load.Result != null : load.IsFaulted);
        (_time.Elapsed - start).TotalMilliseconds.ShouldBeLessThan(LoadMilliseconds + RoundTripMilliseconds + 1);
        FrameCount.ShouldBe(2);
    });

    [Fact]
    public void An_exception_while_a_batch_is_appended_fails_only_its_caller() => Run(async () =>
    {
        CacheKey[] keys = [NextKey(), NextKey(), NextKey(), NextKey()];
        foreach (CacheKey key in keys) await Callers[1].SetAsync(key, new CacheValue(key.Bytes));
        var memory = new ThrowingMemory("bad", keys[2].Bytes.ToArray());
        var bad = new CacheKey(memory.Memory);
        memory.ThrowAt(1);

        Task<CacheEntry?> earlier = Callers[0].GetAsync(keys[0]).AsTask();
        Task failing = Callers[0].GetManyAsync([keys[1], bad]).AsTask();
        Task<CacheEntry?> later = Callers[0].GetAsync(keys[3]).AsTask();

        (await earlier)!.Value.Bytes.ToArray().ShouldBe(keys[0].Bytes.ToArray());
        (await later)!.Value.Bytes.ToArray().ShouldBe(keys[3].Bytes.ToArray());
        await EndAsync(failing);
        failing.Exception!.InnerException.ShouldBeOfType<InjectedException>();
    });

    [Theory]
    [InlineData(40_000)]
    [InlineData(1_000_000)]
    public void An_exception_while_a_value_is_sent_fails_only_its_caller_and_at_once(int length) => Run(async () =>
    {
        var memory = new ThrowingMemory("bad", new byte[length]);
        Task<CacheEntry?> load = Callers[0].GetAsync(NextKey("slow")).AsTask();
        await PassAsync(RoundTripMilliseconds);
        memory.ThrowAt(1);

        Task failing = Callers[0].SetAsync(NextKey(), new CacheValue(memory.Memory)).AsTask();
        await PassAsync(10 * RoundTripMilliseconds);

        failing.Exception.ShouldNotBeNull().InnerException.ShouldBeOfType<InjectedException>();
        (await load).ShouldNotBeNull();
        await PassAsync(5_000);
        _nodes[0].Statistics.PeerErrors.ShouldBe(0);
    });

    [Fact]
    public void A_huge_value_does_not_delay_the_other_callers() => Run(async () =>
    {
        CacheKey huge = (await StoreAsync(1, length: 4 << 20))[0];
        CacheKey small = (await StoreAsync(1))[0];
        Task<CacheEntry?>[] reads = [.. Callers.Select(caller => caller.GetAsync(huge).AsTask())];

        double[] times = await Task.WhenAll(Callers.Select(caller => TimeHitAsync(caller, small)));

        times.ShouldAllBe(time => time < 3 * RoundTripMilliseconds);
        (await Task.WhenAll(reads)).ShouldAllBe(entry => entry!.Value.Bytes.Length == 4 << 20);
        FrameCount.ShouldBe(2);
    });

    [Fact]
    public void A_silent_replica_delays_only_the_writes_to_its_own_slots() => Run(
        async () =>
        {
            _network.SetLink(Owner, Members[3], InProcessLinkState.Silent);
            Task[] delayed = [.. Callers.Select(caller => caller.SetAsync(NextKey(replica: 3), Value).AsTask())];
            TimeSpan start = _time.Elapsed;

            await Task.WhenAll(
                Enumerable.Range(0, 20).Select(i => Callers[i % 2].SetAsync(NextKey(replica: 4), Value).AsTask()));

            (_time.Elapsed - start).TotalMilliseconds
                .ShouldBeInRange(2 * RoundTripMilliseconds, 3 * RoundTripMilliseconds);
            _received.Count(each => each.Request.Operation is PeerOperation.Replicate).ShouldBe(2);
            delayed.ShouldAllBe(write => !write.IsCompleted);
            await Task.WhenAll(delayed);
        },
        group => group.ReplicaCount = 1);

    [Fact]
    public void Replicated_procedures_share_a_frame_and_one_request_to_their_replica() => Run(
        async () =>
        {
            CacheKey[] keys = [.. Enumerable.Range(0, 20).Select(_ => NextKey("write", replica: 4))];

            await Task.WhenAll(keys.Select(key => CallAsync(Callers[0], key, $"{key}")));

            FrameCount.ShouldBe(1);
            _received.Count(each => each.Request.Operation is PeerOperation.Replicate).ShouldBe(1);
            _nodes[4].GetGroup("g").Statistics.Entries.ShouldBe(keys.Length);
        },
        group => group.ReplicaCount = 1);

    [Fact]
    public void A_replicated_change_of_a_large_value_does_not_delay_the_other_callers() => Run(
        async () =>
        {
            CacheKey large = NextKey("write", replica: 4);
            CacheKey small = NextKey("write", replica: 4);

            // The replica drops the value, so the change cannot be replicated as a patch.
            await _nodes[2].GetGroup("g").SetAsync(large, new CacheValue(new byte[2 << 20]));
            _nodes[4].GetLocalGroup("g").Watermarks.RaiseSlots(SlotSet.Of([large.Slot]), _nodes[4].Context.Clock.Now);
            Task delayed = CallAsync(Callers[0], large, $"{large}");
            TimeSpan start = _time.Elapsed;

            await CallAsync(Callers[0], small, $"{small}");

            (_time.Elapsed - start).TotalMilliseconds.ShouldBeLessThan(3 * RoundTripMilliseconds);
            delayed.IsCompleted.ShouldBeFalse();
            FrameCount.ShouldBe(1);
            await delayed;
        },
        group => group.ReplicaCount = 1);

    [Fact]
    public void Each_caller_gets_and_retains_only_the_bytes_that_it_has_memory_for() => Run(async () =>
    {
        CacheKey[] keys = await StoreAsync(4, length: 1000);
        foreach (CacheGroup caller in Callers)
        {
            var limited = caller.GetManyAsync(keys, maxBytes: 2500).AsTask();
            Task<CacheEntry?> one = caller.GetAsync(keys[0]).AsTask();

            (await caller.GetManyAsync(keys)).ShouldAllBe(result => result.Entry != null);

            (await limited).Count(result => result.Error is null && result.Entry is not null).ShouldBe(2);
            MemoryMarshal.TryGetArray((await one)!.Value.Bytes, out ArraySegment<byte> retained).ShouldBeTrue();
            retained.Array!.Length.ShouldBe(1000);
        }
    });

    [Theory]
    [InlineData(GroupPlacement.Sharded)]
    [InlineData(GroupPlacement.SingleOwner)]
    public void A_caller_keeps_its_order_when_an_item_leaves_the_frame(GroupPlacement placement) => Run(
        async () =>
        {
            CacheKey key = placement is GroupPlacement.Sharded ? NextKey() : default;

            await Task.WhenAll(Callers.Select((caller, i) => CallAsync(caller, key, $"{i}a", $"{i}long", $"{i}c")));

            _calls.Where(call => call[0] == '0').ShouldBe(["0a", "0long", "0c"]);
            _calls.Where(call => call[0] == '1').ShouldBe(["1a", "1long", "1c"]);
            FrameCount.ShouldBeGreaterThan(0);
        },
        group => group.Placement = placement);

    [Fact]
    public void A_failed_procedure_runs_once_and_fails_only_itself() => Run(async () =>
    {
        OrderedBatch[] batches =
            await Task.WhenAll(
                CallAsync(Callers[0], NextKey(), "failing", "next"), CallAsync(Callers[0], NextKey(), "other"));

        batches[0][0].Result.ErrorMessage.ShouldBe("failing");
        (batches[0][1].IsExecuted, batches[1][0].IsExecuted).ShouldBe((true, true));
        _calls.ShouldBe(["failing", "other", "next"]);
    });

    [Theory]
    [InlineData(100, 900)]
    [InlineData(900, 100)]
    public void Each_caller_keeps_its_own_deadline(int first, int second) => Run(async () =>
    {
        CacheKey key = (await StoreAsync(1))[0];
        _frameDelay = 300;
        foreach (CacheGroup caller in Callers)
        {
            bool[] areLate = await Task.WhenAll(new[] { first, second }.Select(async timeout =>
            {
                var deadline = Deadline.After(TimeSpan.FromMilliseconds(timeout), _time);
                ForwardResult result = await caller.Router.Frames.SendBatchAsync(
                    PeerOperation.Get, [new BatchItem { Key = key }], [0], deadline, CancellationToken.None);
                return result.Outcomes is [{ Error.Failure: CacheFailure.TimedOut }];
            }));

            areLate.ShouldBe([first < _frameDelay, second < _frameDelay]);
        }
    });

    [Fact]
    public void A_cancellation_ends_only_its_own_callers_wait() => Run(async () =>
    {
        CacheKey key = (await StoreAsync(1))[0];
        CacheKey otherKey = NextKey();
        await _nodes[2].GetGroup("g").SetAsync(otherKey, Value);
        _frameDelay = 300;
        using var cancellation = new CancellationTokenSource(TimeSpan.FromMilliseconds(10), _time);
        Task cancelled = Callers[0].GetAsync(key, cancellation.Token).AsTask();
        Task<CacheEntry?> other = Callers[0].GetAsync(otherKey).AsTask();

        await EndAsync(cancelled);

        (cancelled.IsCanceled, other.IsCompleted).ShouldBe((true, false));
        (await other)!.Value.Bytes.ToArray().ShouldBe(Value.Bytes.ToArray());
    });

    [Fact]
    public void A_cancelled_caller_frees_the_large_value_that_was_detached_for_it() => Run(async () =>
    {
        CacheKey[] keys = [.. await StoreAsync(1), .. await StoreAsync(1, length: 4 << 20)];
        _frameReplyDelay = 300;
        using var cancellation = new CancellationTokenSource(TimeSpan.FromMilliseconds(100), _time);

        await EndAsync(Callers[0].GetManyAsync(keys, cancellation.Token).AsTask());
        await PassAsync(10);

        _nodes[0].Budgets.RepliesReceived.UsedBytes.ShouldBe(0);
    });

    [Fact]
    public void A_slow_owner_does_not_delay_the_callers_own_loads() => Run(async () =>
    {
        CacheKey local = Enumerable.Range(0, 99).Select(i => $"{i}").First(key => _nodes[0].GetOwner(key).Name == "a");
        _frameDelay = 4000;

        (await Callers[0].GetManyAsync([local, NextKey()]))[0].Entry.ShouldNotBeNull();
    });

    [Fact]
    public void Writes_of_a_key_that_are_not_awaited_reach_its_owner_in_order() => Run(async () =>
    {
        foreach (CacheGroup caller in Callers)
        {
            CacheKey key = NextKey();
            Task[] writes = [caller.SetAsync(key, Value).AsTask(), caller.RemoveAsync(key).AsTask()];
            await Task.WhenAll([.. writes, caller.SetAsync(key, Value).AsTask()]);
            _nodes[2].GetLocalGroup("g").KeyReader.Contains(key).ShouldBeTrue();

            await Task.WhenAll(
                caller.RemoveAsync(key).AsTask(), caller.SetAsync(key, Value with { Flags = 1 }).AsTask());
            _nodes[2].GetLocalGroup("g").KeyReader.Contains(key).ShouldBeTrue();
        }
    });

    [Fact]
    public void A_frame_is_answered_after_one_time_slice_and_before_its_detached_items() => Run(async () =>
    {
        await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => CallAsync(Callers[0], NextKey(), "slow")));

        _callsBeforeFrameReply.ShouldBe(1);
        _calls.Count.ShouldBe(8);
    });

    [Fact]
    public void After_a_lost_reply_sets_are_retried_past_their_write_deadline_and_updates_never() => Run(async () =>
    {
        _frameReplyDelay = 100;
        var sets = Task.WhenAll(Callers.Select(caller => caller.SetAsync(NextKey(), Value).AsTask()));
        var updates = Task.WhenAll(Callers.Select(caller => CallAsync(caller, NextKey(), "update")));
        await PassAsync(10);

        // Connections that keep breaking mark the owner as down long before the write deadline.
        for (; !sets.IsCompleted; await PassAsync(1))
        {
            foreach (Member other in Members.Except([Owner])) _network.BreakConnections(other, Owner);
        }

        await sets;

        (await updates).ShouldAllBe(batch => batch[0].Error!.Failure == CacheFailure.OutcomeUnknown);
        _calls.Count.ShouldBe(2);
        var attempts = _received.Where(each => each.Request.Operation is PeerOperation.Set)
            .ToLookup(each => each.To == Owner, each => each.Request.Header);
        attempts[false].Min(retry => retry.Clock).ShouldBeGreaterThan(attempts[true].Min(first => first.NotAfter));
    });

    [Fact]
    public void A_frame_that_arrives_after_its_write_deadline_changes_nothing() => Run(async () =>
    {
        CacheKey key = NextKey();
        _frameDelay = 4000;

        await EndAsync(Task.WhenAll(Callers[0].SetAsync(key, Value).AsTask(), CallAsync(Callers[1], key, "update")));
        await PassAsync(_frameDelay);

        _nodes[2].GetLocalGroup("g").KeyReader.Contains(key).ShouldBeFalse();
        _calls.ShouldBeEmpty();
        FrameCount.ShouldBe(2);
    });

    private static async Task EndAsync(Task task) => await task.ConfigureAwait(
        ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);

    // Runs one update for each argument: on the given key, or else on a key of its own.
    private static async Task<OrderedBatch> CallAsync(CacheGroup caller, CacheKey key, params string[] arguments)
    {
        OrderedBatch batch = caller.Api.CreateBatch(arguments.Length, maxValueBytes: 1 << 20, holdsMisses: false);
        foreach (string argument in arguments)
        {
            CacheKey[] keys = [key.IsEmpty ? argument : key];
            var call = new ProcedureCall("record", ProcedureKind.Update, keys, Encoding.ASCII.GetBytes(argument));
            batch.AddCall((call with { MaxCopiedBytes = 0 }).ToItem(), returnsValues: false);
        }

        await batch.RunAsync(CancellationToken.None);
        return batch;
    }

    private Task PassAsync(int milliseconds) => Task.Delay(TimeSpan.FromMilliseconds(milliseconds), _time);

    private CacheKey NextKey(string prefix = "key", int? replica = null)
    {
        while (true)
        {
            CacheKey key = $"{prefix}{_nextKey++}";
            bool hasReplica = replica is null || _nodes[0].View.Slots.MemberAt(key.Slot, rank: 1) == replica;
            if (hasReplica && _nodes[0].GetOwner(key).Name == Owner.Name) return key;
        }
    }

    private async Task<CacheKey[]> StoreAsync(int count, int length = 3)
    {
        CacheKey[] keys = [.. Enumerable.Range(0, count).Select(_ => NextKey())];
        foreach (CacheKey key in keys) await _nodes[2].GetGroup("g").SetAsync(key, new CacheValue(new byte[length]));
        return keys;
    }

    private async Task<double> TimeHitAsync(CacheGroup caller, CacheKey key)
    {
        TimeSpan start = _time.Elapsed;
        (await caller.GetAsync(key)).ShouldNotBeNull();
        return (_time.Elapsed - start).TotalMilliseconds;
    }

    private void Run(Func<Task> test, Action<GroupOptions>? configure = null) =>
        VirtualTimeContext.Run(_time, TimeSpan.FromMinutes(1), async () =>
        {
            ((VirtualTimeContext)SynchronizationContext.Current!).HasTurns = true;
            foreach (Member member in Members) Start(member, configure);
            try
            {
                await Task.WhenAll(_nodes.Select(node => node.JoinAsync()));
                await PassAsync(2000);
                _received.Clear();
                await test();
            }
            finally
            {
                foreach (PinyonNode node in _nodes) await node.DisposeAsync();
            }
        });

    private void Start(Member member, Action<GroupOptions>? configure)
    {
        var group = new GroupOptions { Name = "g", EnableNearCache = false, ReplicaCount = 0 };
        group.LoadScheduler = TaskScheduler.FromCurrentSynchronizationContext();
        group.Loader = async (key, _, _) =>
        {
            await PassAsync(LoadMilliseconds);
            return key.Bytes.Span.StartsWith("failing"u8) ? LoadResult.Failed("down") : LoadResult.Found(Value.Bytes);
        };
        configure?.Invoke(group);
        var node = new PinyonNode(new PinyonNodeOptions
        {
            Name = member.Name,
            Membership = new StaticMembership(Members),
            Transport = new SimulatedProcess(_network.CreateTransport(member, _time)),
            MemoryBytes = 64 << 20,
            TimeProvider = _time,
            Groups = [group],
        });
        node.Api.Procedures.Register("record", (view, input) =>
        {
            string argument = Encoding.ASCII.GetString(input.Span);
            if (argument.EndsWith("long", StringComparison.Ordinal)) view.Meter.Add(2 * WorkMeter.SliceCost);
            if (argument is "slow") _time.Advance(TimeSpan.FromMilliseconds(2));
            if (argument.StartsWith("write", StringComparison.Ordinal)) view.WriteRange(input.Span, 0, "nut"u8);
            _calls.Add(argument);
            return argument is "failing" ? throw new InvalidOperationException(argument) : default;
        });
        _nodes.Add(node);
        _network.Listen(member, new Recorder(this, member, node.Handler));
    }

    private sealed class Recorder(SharedFrameTests test, Member member, IPeerHandler inner) : IPeerHandler
    {
        public PeerHello Hello => inner.Hello;

        public IGroupExchange? Groups => inner.Groups;

        public async ValueTask<PeerReply> HandleAsync(PeerRequest request, CancellationToken cancellationToken)
        {
            test._received.Add((member, request));
            if (request.Header.IsSharedFrame) await test.PassAsync(test._frameDelay);
            PeerReply reply = await inner.HandleAsync(request, cancellationToken);
            if (!request.Header.IsSharedFrame) return reply;
            test._callsBeforeFrameReply = test._calls.Count;
            await test.PassAsync(test._frameReplyDelay);
            return reply;
        }
    }
}
