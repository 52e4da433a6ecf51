using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Operations;
using Pinyon.Values;

namespace Pinyon.Tests.Migration;

/// <summary>
/// Tests slot migrations in which members time out, are lost, are unreachable, or send false replies.
/// </summary>
public sealed class MigrationFaultTests
{
    private const int Count = 1_000;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public void The_target_keeps_received_entries_when_the_source_stops_mid_migration() => Run("abc", async cluster =>
    {
        await FillAsync(cluster);
        cluster.Transport.BeforeDelivery = (_, request) => ChangingCluster.IsTransfer(request)
            ? throw new PeerException(PeerFailure.TimedOut, "It takes too long.")
            : default;
        _ = cluster['b'].LeaveAsync();
        await cluster.PassAsync(5_000);

        await cluster.StopAsync('b');

        await ShouldHaveAllAsync(cluster, "ac");
        await cluster.PassAsync(10_000);
        await ShouldHaveAllAsync(cluster, "ac");
    });

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_source_crash_mid_scan_loses_only_unsent_entries_that_have_no_replica(int replicas) =>
        Run("ab", replicas: replicas, test: async cluster =>
        {
            CacheKey[] keys = [.. ChangingCluster.KeysOf(("ab", 'a'), ("abc", 'c')).Take(Count)];
            foreach (CacheKey key in keys) await cluster.SetAsync('a', key, "value");
            int batches = 0;
            cluster.Transport.BeforeDelivery = (_, request) =>
                request.Operation is PeerOperation.Replicate && ++batches > 3
                    ? throw new PeerException(PeerFailure.TimedOut, "It takes too long.")
                    : default;
            cluster.Start("c", "abc");
            await cluster.ChangeAsync("abc");
            await cluster.PassAsync(500);
            int received = keys.Count(key => cluster.StoredAt('c', key) is not null);
            received.ShouldBeInRange(1, Count - 1);

            await cluster.StopAsync('a');
            cluster.Transport.BeforeDelivery = null;
            await cluster['b'].PingAsync("a");
            await cluster.PassAsync(5_000);

            keys.ShouldAllBe(key => cluster['c'].Views.Current.IsServing(key.Slot));
            keys.Count(key => cluster.StoredAt('c', key) is not null).ShouldBe(replicas == 0 ? received : Count);
        });

    [Fact]
    public void A_repeated_ownership_transfer_is_ignored_after_the_target_has_left() => Run("abc", async cluster =>
    {
        PeerRequest? commit = null;
        cluster.Transport.BeforeDelivery = (to, request) =>
        {
            if (to.Name is "b" && ChangingCluster.IsTransfer(request)) commit = request;
            return default;
        };
        await cluster['a'].LeaveAsync();
        await cluster['b'].LeaveAsync();

        await cluster['b'].Handler.HandleAsync(commit!, Cancellation);

        cluster['b'].View.ServedSlots.Count.ShouldBe(0);
    });

    [Fact]
    public void A_fallback_read_at_the_former_owner_does_not_return_a_leftover_entry() => Run("ab", async cluster =>
    {
        CacheKey key = ChangingCluster.KeyInOrder("cab");
        await cluster.SetAsync('a', key, "old");
        cluster.Start("c", "abc");
        await cluster.ChangeAsync("abc");
        await cluster.PassAsync(500);
        await cluster.SetAsync('c', key, "new");

        cluster.SetLinks("b", "c", InProcessLinkState.Refused);

        (await cluster.GetAsync('b', key)).ShouldNotBe("old");
    });

    // Otherwise an earlier status without the slots could arrive after the entries, and make the target drop them.
    [Fact]
    public void A_source_sends_no_entries_until_its_slot_status_is_delivered() => Run("ab", async cluster =>
    {
        await FillAsync(cluster);
        var arrival = new TaskCompletionSource();
        int batches = 0;
        cluster.Transport.BeforeDelivery = async (_, request) =>
        {
            if (request.Operation is PeerOperation.Replicate) batches++;
            if (request.Operation is PeerOperation.ExchangeSlotStatus) await arrival.Task;
        };

        Task leave = cluster['a'].LeaveAsync();
        await cluster.PassAsync(500);

        batches.ShouldBe(0);
        arrival.SetResult();
        await leave;
        await ShouldHaveAllAsync(cluster, "b");
    });

    [Fact]
    public void Only_one_slot_status_request_to_a_slow_member_is_in_flight() => Run("ab", async cluster =>
    {
        var arrival = new TaskCompletionSource();
        List<SlotStatus> sent = [];
        cluster.Transport.BeforeDelivery = async (to, request) =>
        {
            if (to.Name != "b" || request.Items is not [{ Detail: SlotStatusMessage message }]) return;
            sent.Add(message.Status);
            await arrival.Task;
        };

        foreach (string members in (string[])["abc", "abcd", "abcde"])
        {
            cluster.SetAt('a', members);
            await cluster.PassAsync(100);
        }

        sent.Count.ShouldBe(1);
        arrival.SetResult();
        await cluster.PassAsync(101); // A new member list alone is sent with the next tick.
        sent[1].RingChecksum.ShouldBe(cluster['a'].RingChecksum);
    });

    [Fact]
    public void A_status_from_another_process_with_the_same_name_does_not_silence_a_member() =>
        Run("ab", async cluster =>
        {
            await FillAsync(cluster);
            await cluster['a'].JoinAsync();
            var status = new SlotStatusMessage(
                new SlotStatus(RunId: 7), Sequence: 1, cluster['b'].Self, OutageStart: 0);
            PeerRequest request = PeerRequest.CreatePing(clock: 0) with
            {
                Operation = PeerOperation.ExchangeSlotStatus,
                Items = [new PeerItem { Detail = status }],
            };

            await cluster['a'].Handler.HandleAsync(request, Cancellation);
            await cluster.PassAsync(5_000);

            cluster.ShouldBeSettled("ab");
            await ShouldHaveAllAsync(cluster, "ab");
        });

    [Fact]
    public void The_most_frequently_read_entries_migrate_first() => Run("ab", async cluster =>
    {
        await FillAsync(cluster);
        CacheKey hot = ChangingCluster.KeyOf(("ab", 'a'));
        await cluster.SetAsync('a', hot, "hot");
        for (int i = 0; i < 1_000; i++) await cluster.GetAsync('a', hot);
        var migrated = new List<CacheKey>();
        cluster.Transport.BeforeDelivery = (_, request) =>
        {
            if (request.Operation is PeerOperation.Replicate) migrated.AddRange(request.Items.Select(item => item.Key));
            return default;
        };

        await cluster['a'].LeaveAsync();

        migrated.IndexOf(hot).ShouldBe(0);
    });

    [Fact]
    public void Members_that_leave_together_migrate_everything_to_the_last_member() => Run("abcdef", async cluster =>
    {
        await FillAsync(cluster);
        TimeSpan before = cluster.Time.Elapsed;

        await Task.WhenAll("abcde".Select(name => cluster[name].LeaveAsync()));

        (cluster.Time.Elapsed - before).ShouldBeLessThan(TimeSpan.FromSeconds(5));
        foreach (char name in "abcde") await cluster.StopAsync(name);
        await ShouldHaveAllAsync(cluster, "f");
    });

    [Fact]
    public void A_join_completes_promptly_even_if_peers_cannot_reach_the_joining_node() => Run("abc", async cluster =>
    {
        await FillAsync(cluster);
        await cluster.StopAsync('b');
        foreach (char name in "ac") await cluster.GetAsync(name, ChangingCluster.KeyOf(("abc", 'b')));
        cluster.Transport.Latency = () => TimeSpan.FromMilliseconds(5);
        cluster.Transport.BeforeDelivery = (to, _) =>
            to.Name == "b" ? new ValueTask(new TaskCompletionSource().Task) : default;
        cluster.Start("b", "abc");
        TimeSpan before = cluster.Time.Elapsed;

        Task joining = cluster['b'].JoinAsync();
        while (!joining.IsCompleted) await cluster.PassAsync(10);

        (cluster.Time.Elapsed - before).ShouldBeLessThan(TimeSpan.FromSeconds(2));
    });

    [Fact]
    public void A_membership_change_during_an_ownership_transfer_loses_no_entries() => Run("abc", async cluster =>
    {
        await FillAsync(cluster);
        var held = new TaskCompletionSource();
        cluster.Start("d", "abcd");
        cluster.Transport.BeforeDelivery = (to, request) =>
            MayCarryTransfer(to, request) ? new ValueTask(held.Task) : default;
        cluster.Set("abcd");
        await cluster.PassAsync(500);
        cluster.Start("e", "abcde");
        cluster.Set("abcde");
        await cluster.PassAsync(3_500);

        await cluster.StopAsync('d');
        held.SetException(new PeerException(PeerFailure.Unreachable, "It is gone."));
        await cluster.ChangeAsync("abce");
        await cluster.PassAsync(10_000);

        await ShouldHaveAllAsync(cluster, "abce");

        // The reply to a status of d contains the transfer too.
        bool MayCarryTransfer(Member to, PeerRequest request) => to.Name == "d"
            ? ChangingCluster.IsTransfer(request)
            : request.Items is [{ Detail: SlotStatusMessage { Sender.Name: "d" } }]
                && !cluster[to.Name[0]].View.States.Sealed.IsEmpty;
    });

    [Fact]
    public void A_late_ownership_transfer_never_gives_a_slot_two_owners() => Run("ab", async cluster =>
    {
        await FillAsync(cluster);
        var late = new TaskCompletionSource();
        bool isOver = false;
        cluster.Start("c", "abc");
        cluster.Transport.BeforeDelivery = (_, request) =>
            request.Operation is not PeerOperation.ExchangeSlotStatus
            || (!isOver && !ChangingCluster.IsTransfer(request))
                ? default
                : new ValueTask(isOver ? new TaskCompletionSource().Task : late.Task);
        cluster.Set("abc");
        await cluster.PassAsync(500);
        isOver = true;
        await cluster.PassAsync(10_000);
        MaxOwnersPerSlot().ShouldBe(1);

        late.SetResult();
        await cluster.PassAsync(1);

        MaxOwnersPerSlot().ShouldBe(1);

        int MaxOwnersPerSlot() => Enumerable.Range(0, KeySlot.Count)
            .Max(slot => "abc".Count(name => cluster[name].View.IsServing(slot)));
    });

    [Fact]
    public void A_member_that_answers_pings_but_imports_nothing_blocks_no_other_migration() =>
        Run("abc", async cluster =>
        {
            await FillAsync(cluster);
            cluster.Start("d", "abcde");
            cluster.Start("e", "abcde");
            cluster.Transport.BeforeDelivery = (to, request) =>
                to.Name == "d" && request.Operation is PeerOperation.ExchangeSlotStatus
                    ? new ValueTask(new TaskCompletionSource().Task)
                    : default;

            cluster.Set("abcde");
            await cluster.PassAsync(30_000);

            cluster['e'].View.States.Importing.IsEmpty.ShouldBeTrue();
            await ShouldHaveAllAsync(cluster, "abce");
        });

    [Theory]
    [InlineData("ab")]
    [InlineData("ba")]
    public void Members_killed_together_and_restarted_with_new_run_IDs_recover_everything(string killed) =>
        Run("abc", replicas: 2, test: async cluster =>
        {
            await FillAsync(cluster);
            foreach (char name in killed) await cluster.StopAsync(name);
            await ShouldHaveAllAsync(cluster, "c");

            foreach (char name in killed)
            {
                cluster.RenewRunId(name);
                cluster.Start($"{name}", "abc");
                cluster.Set("abc");
                await cluster.PassAsync(100);
            }

            await cluster.PassAsync(10_000);
            await ShouldHaveAllAsync(cluster, "abc");
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_clear_reaches_a_new_owner_that_the_sender_does_not_know_yet(bool isByTag) =>
        Run("abc", async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("abc", 'b'), ("abcd", 'd'));
            await cluster.SetAsync('a', key, "old");
            cluster.Start("d", "abcd");
            foreach (char name in "bcd") cluster.SetAt(name, "abcd");
            while (!cluster['d'].View.IsServing(key.Slot)) await cluster.PassAsync(10);

            await (isByTag ? cluster.On('a').RemoveByTagAsync("tag").AsTask() : cluster.On('a').ClearAsync().AsTask());

            (await cluster.GetAsync('a', key)).ShouldBeNull();
            (await cluster.GetAsync('d', key)).ShouldBeNull();
        });

    [Fact]
    public void A_removal_returns_only_after_its_request_to_a_silent_unlisted_owner_has_expired() =>
        Run("abc", async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("abc", 'b'), ("abcd", 'd'));
            cluster.Start("d", "abcd");
            foreach (char name in "bcd") cluster.SetAt(name, "abcd");
            while (!cluster['d'].View.IsServing(key.Slot)) await cluster.PassAsync(10);
            ulong? notAfter = null;
            cluster.Transport.BeforeDelivery = async (member, request) =>
            {
                bool isToOwner = member.Name is "d" && request.Operation is PeerOperation.RemoveTag;
                if (!isToOwner || notAfter is not null) return;
                notAfter = request.Header.NotAfter;
                await cluster.PassAsync(60_000);
            };

            await cluster.On('a').RemoveByTagAsync("tag");

            new HybridClock(cluster.Time).Now.ShouldBeGreaterThan(notAfter!.Value);
        });

    [Fact]
    public void A_leaving_node_delivers_its_last_removal_to_a_briefly_unresponsive_target() =>
        Run("ab", async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("ab", 'a'));
            await cluster.SetAsync('a', key, "old");
            cluster.Transport.BeforeReply = async (_, request) =>
            {
                if (request.Operation is not PeerOperation.Replicate) return;   // b has the entry now
                cluster.Transport.BeforeReply = null;
                cluster.Transport.SetLink(TestCluster.MemberNamed("b"), InProcessLinkState.Silent);
                await cluster.On('a').RemoveAsync(key, Cancellation);
            };

            Task leave = cluster['a'].LeaveAsync(Cancellation);
            await cluster.PassAsync(3_000);
            cluster.Transport.SetLink(TestCluster.MemberNamed("b"), InProcessLinkState.Up);
            await leave;
            await cluster.StopAsync('a');

            (await cluster.GetAsync('b', key)).ShouldBeNull();
        });

    private static void Run(string names, Func<ChangingCluster, Task> test, int replicas = 0) =>
        ChangingCluster.Run(names, ChangingCluster.Group(replicas), test);

    private static CacheKey KeyAt(int number) => new($"entry-{number}");

    private static async Task FillAsync(ChangingCluster cluster)
    {
        for (int i = 0; i < Count; i++) await cluster.SetAsync('a', KeyAt(i), $"{i}");
    }

    private static async Task ShouldHaveAllAsync(ChangingCluster cluster, string names)
    {
        foreach (char name in names)
        {
            IReadOnlyList<BatchGetResult> found = await cluster.On(name).GetManyAsync(
                [.. Enumerable.Range(0, Count).Select(KeyAt)], Cancellation);
            found.Count(result => result.Entry is null).ShouldBe(0, $"missing through {name}");
        }
    }
}
