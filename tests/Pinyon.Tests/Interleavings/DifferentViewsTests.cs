using Pinyon.Messages;
using Pinyon.Placement;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Loading;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Interleavings;

/// <summary>Tests members that have different views while a membership change spreads.</summary>
public sealed class DifferentViewsTests
{
    /// <summary>A key that is owned by a in the cluster abc, and by d in abcd.</summary>
    private static readonly CacheKey Joined = ChangingCluster.KeyOf(("abc", 'a'), ("abcd", 'd'));

    /// <summary>A key that is owned by a in the cluster abc, and by b in bc.</summary>
    private static readonly CacheKey Lost = ChangingCluster.KeyOf(("abc", 'a'), ("bc", 'b'));

    [Theory]
    [InlineData("abc")]
    [InlineData("bca")]
    [InlineData("cab")]
    public void A_join_that_members_see_one_after_another_loses_no_write(string order) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            await cluster.SetAsync('a', Joined, "before");
            cluster.Start("d", "abcd");

            foreach (char informed in order)
            {
                cluster.SetAt(informed, "abcd");
                await ShouldReadWhatTheyWriteAsync(cluster, "abcd", Joined);
            }

            cluster.ShouldBeSettled("abcd");
        });

    [Fact]
    public void A_read_that_began_before_its_dead_owner_was_known_finds_the_fallback() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            await cluster.SetAsync('b', Lost, "kept");
            await cluster.StopAsync('a');
            cluster.Start("c", "c", isReady: false);
            Task<string?> read = cluster.GetAsync('c', Lost);

            await cluster.ChangeAsync("abc");
            await cluster['c'].JoinAsync();

            (await read).ShouldBe("kept");
        });

    [Fact]
    public void A_write_is_retried_when_its_redirect_target_is_killed() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            await cluster['a'].LeaveAsync();
            cluster.Transport.BeforeDelivery = async (member, request) =>
            {
                if (member.Name != "b" || request.Operation is not PeerOperation.Set) return;
                await cluster.StopAsync('b');
                await cluster.StopAsync('a');
                throw new PeerException(PeerFailure.Unreachable, "The connection was reset.");
            };

            await cluster.SetAsync('c', Lost, "written");

            (await cluster.GetAsync('c', Lost)).ShouldBe("written");
        });

    [Fact]
    public void A_write_finds_the_owner_after_the_slot_moves_back_and_the_interim_owner_dies() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            await cluster['a'].LeaveAsync();
            await cluster.StopAsync('a');
            cluster.SetLinks("c", "ab", InProcessLinkState.Held); // c still believes that b owns the slot
            cluster.Start("a", "abc");
            while (!cluster['a'].View.IsServing(Lost.Slot)) await cluster.PassAsync(10);
            cluster.SetLinks("c", "a", InProcessLinkState.Up);
            await cluster.StopAsync('b');

            await cluster.SetAsync('c', Lost, "written");

            (await cluster.GetAsync('a', Lost)).ShouldBe("written");
        });

    [Fact]
    public void A_node_with_an_outdated_view_is_redirected_to_the_new_fallback_node() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("abc", 'a'), ("abcd", 'a'), ("bc", 'b'), ("bcd", 'd'));
            await cluster.StopAsync('a');
            cluster.Start("d", "abcd");
            cluster.SetAt('b', "abcd");
            await cluster.PassAsync(10_000);

            await cluster.SetAsync('c', key, "written");

            foreach (char name in "cbd") (await cluster.GetAsync(name, key)).ShouldBe("written");
        });

    [Fact]
    public void A_write_is_retried_when_a_target_unknown_to_the_sender_is_killed() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            cluster.Start("d", "abcd");
            cluster.SetAt('a', "abcd");
            await cluster.PassAsync(10_000);
            cluster.Transport.BeforeDelivery = async (member, request) =>
            {
                if (member.Name != "d" || request.Operation is not PeerOperation.Set) return;
                await cluster.StopAsync('d');
                throw new PeerException(PeerFailure.Unreachable, "The connection was reset.");
            };

            await cluster.SetAsync('c', Joined, "written");

            (await cluster.GetAsync('a', Joined)).ShouldBe("written");
        });

    [Fact]
    public void A_read_follows_a_second_redirect_to_an_unknown_member() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("abc", 'a'), ("bc", 'b'), ("bcd", 'd'));
            await cluster.SetAsync('a', key, "value");
            await cluster['a'].LeaveAsync();
            cluster.Start("d", "bcd");
            cluster.SetAt('b', "bcd");
            while (!cluster['d'].View.IsServing(key.Slot)) await cluster.PassAsync(1);

            (await cluster.GetAsync('c', key)).ShouldBe("value");
        });

    [Theory]
    [InlineData("bc")]
    [InlineData("cb")]
    public void A_member_falsely_declared_dead_rejoins_without_losing_data(string order) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            await cluster.SetAsync('a', Lost, "before");

            foreach (char mistaken in order)
            {
                cluster.SetAt(mistaken, "bc");
                await ShouldReadWhatTheyWriteAsync(cluster, "abc", Lost);
            }

            foreach (char corrected in order)
            {
                cluster.SetAt(corrected, "abc");
                await ShouldReadWhatTheyWriteAsync(cluster, "abc", Lost);
            }

            cluster.ShouldBeSettled("abc");
        });

    [Fact]
    public void A_read_that_began_before_two_joins_finds_the_newest_owner() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("ab", 'b'), ("abc", 'c'), ("abcd", 'd'));
            await cluster.SetAsync('b', key, "value");
            var haveJoined = new TaskCompletionSource();
            cluster.Transport.BeforeDelivery = (member, request) => new ValueTask(
                request.Operation is PeerOperation.Get && member.Name == "b" ? haveJoined.Task : Task.CompletedTask);
            Task<string?> read = cluster.GetAsync('a', key);

            cluster.Start("c", "abc");
            cluster.Set("abc");
            while (!cluster['c'].View.IsServing(key.Slot)) await cluster.PassAsync(1);
            cluster.Start("d", "abcd");
            cluster.SetAt('a', "abcd");
            cluster.SetAt('c', "abcd");
            while (!cluster['d'].View.IsServing(key.Slot)) await cluster.PassAsync(1);
            haveJoined.SetResult(); // b only knows of c, and c redirects to d

            (await read).ShouldBe("value");
        });

    [Fact]
    public void A_joining_node_defers_to_a_removed_member_that_still_serves_the_slot() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("ab", 'a'), ("bc", 'c'));
            await cluster.SetAsync('a', key, "value");
            cluster.SetAt('b', "bc");
            cluster.Start("c", "bc");
            await cluster.PassAsync(10_000);

            await ShouldReadWhatTheyWriteAsync(cluster, "abc", key);

            await cluster.ChangeAsync("bc");
            await ShouldReadWhatTheyWriteAsync(cluster, "abc", key);
            cluster.ShouldBeSettled("bc");
        });

    [Theory]
    [InlineData("clear", 0)]
    [InlineData("tag", 0)]
    [InlineData("prefix", 0)]
    [InlineData("clear", 200)]
    public void An_invalidation_reaches_an_owner_that_is_known_only_through_a_peer(
        string kind, int ownerClockAhead) => ChangingCluster.Run(
        "ab",
        ChangingCluster.Group(),
        async cluster =>
        {
            CacheKey key = await IntroduceRemovedOwnerAsync(cluster);
            await cluster.SetAsync('a', key, "value");

            if (kind == "clear") await cluster.On('c').ClearAsync();
            else if (kind == "tag") await cluster.On('c').RemoveByTagAsync("tag");
            else await cluster.On('c').RemoveByPrefixAsync("key-");

            foreach (char name in "abc") (await cluster.GetAsync(name, key)).ShouldBeNull($"at {name}");
        },
        ahead: name => TimeSpan.FromMilliseconds(name == "a" ? ownerClockAhead : 0));

    [Fact]
    public void A_clear_that_misses_a_removed_owner_takes_effect_once_views_converge() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = await IntroduceRemovedOwnerAsync(cluster);
            await cluster.SetAsync('a', key, "value");
            await cluster.PassAsync(10);
            cluster.SetLinks("c", "a", InProcessLinkState.Refused);

            await cluster.On('c').ClearAsync();

            cluster.SetLinks("c", "a", InProcessLinkState.Up);
            await cluster.ChangeAsync("bc");
            await cluster.PassAsync(5_000);
            foreach (char name in "abc") (await cluster.GetAsync(name, key)).ShouldBeNull($"at {name}");
        });

    [Fact]
    public void Explain_names_an_owner_that_is_known_only_through_a_peer() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = await IntroduceRemovedOwnerAsync(cluster);

            (await cluster.On('c').ExplainAsync(key)).Owner.Name.ShouldBe("a");
        });

    [Fact]
    public void A_slot_keeps_one_owner_when_two_nodes_join_unaware_of_each_other() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("ab", 'a'), ("abc", 'c'), ("abd", 'd'));
            await cluster.SetAsync('a', key, "value");
            cluster.Start("c", "abc");
            cluster.Set("abc");
            while (!cluster['c'].View.IsServing(key.Slot)) await cluster.PassAsync(1);

            cluster.Start("d", "abd");
            await cluster.PassAsync(10_000);

            await ShouldReadWhatTheyWriteAsync(cluster, "abcd", key);
        });

    [Fact]
    public void The_current_owner_serves_reads_until_the_pending_owner_sees_the_change() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            await cluster.SetAsync('a', Lost, "value");
            cluster.SetAt('c', "bc");
            await cluster.PassAsync(1);
            int gets = 0;
            cluster.Transport.BeforeDelivery = (member, request) =>
                member.Name == "a" && request.Operation is PeerOperation.Get && ++gets == 1
                    ? throw new PeerException(PeerFailure.Unreachable, "The connection was reset.")
                    : default;

            Task<string?> read = cluster.GetAsync('c', Lost);
            await cluster.PassAsync(100);
            cluster.Set("bc");

            (await read).ShouldBe("value");
        });

    [Fact]
    public void Only_initial_requests_wait_for_a_slot_assigned_to_a_nonexistent_member() =>
        ChangingCluster.Run("", ChangingCluster.Group(), async cluster =>
        {
            cluster.Start("a", "abcd", joins: false); // the list contains d, which does not exist
            cluster.Start("c", "abc", joins: false);
            await cluster.SetAsync('c', Joined, "first");
            TimeSpan began = cluster.Time.Elapsed;

            (await cluster.GetAsync('c', Joined)).ShouldBe("first");

            (cluster.Time.Elapsed - began).ShouldBeLessThan(TimeSpan.FromMilliseconds(50));
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void One_member_serves_and_loads_a_key_that_two_members_assign_to_each_other(bool startsEmpty)
    {
        var loader = new ScriptedLoader();
        GroupOptions group = ChangingCluster.Group().With(options =>
        {
            options.Loader = loader.LoadAsync;
            options.LoadScheduler = new ImmediateScheduler();
        });
        ChangingCluster.Run("", group, async cluster =>
        {
            // Each member gives the other the larger weight.
            CacheKey key = Enumerable.Range(0, 1_000).Select(i => new CacheKey($"key-{i}"))
                .First(key => OwnerOf(ListOf('a'), key) == "b" && OwnerOf(ListOf('b'), key) == "a");
            foreach (char name in "ab") cluster.Start($"{name}", "ab", isReady: !startsEmpty);
            await cluster.PassAsync(100);
            foreach (char name in "ab") ((MutableMembership)cluster[name].Api.Membership).Set(ListOf(name));
            await Task.WhenAll("ab".Select(name => cluster[name].JoinAsync()));

            await Task.WhenAll("ab".Select(name => cluster.On(name).GetAsync(key).AsTask()));

            loader.Calls.Count.ShouldBe(1);
            "ab".Count(name => cluster[name].View.IsServing(key.Slot)).ShouldBe(1);
            await ShouldReadWhatTheyWriteAsync(cluster, "ab", key);
        });

        static MembershipSnapshot ListOf(char name) =>
            new("ab".Select(each => new Member($"{each}", $"{each}.test:7946", weight: each == name ? 1 : 4)));

        static string OwnerOf(MembershipSnapshot list, CacheKey key) =>
            list.Members[SlotTable.Of(list).OwnerOf(key.Slot)].Name;
    }

    /// <summary>
    /// Replaces a with c in every member list but a's own, and returns a key that a still serves. The lists of b and c
    /// are equal, so b does not relay the broadcasts of c.
    /// </summary>
    private static async Task<CacheKey> IntroduceRemovedOwnerAsync(ChangingCluster cluster)
    {
        CacheKey key = ChangingCluster.KeyOf(("ab", 'a'), ("bc", 'c'));
        cluster.SetAt('b', "bc");
        cluster.Start("c", "bc");
        await cluster.PassAsync(10_000);
        cluster['a'].View.IsServing(key.Slot).ShouldBeTrue();
        return key;
    }

    /// <summary>Asserts that every node reads the previous value and each node's write.</summary>
    private static async Task ShouldReadWhatTheyWriteAsync(ChangingCluster cluster, string names, CacheKey key)
    {
        string? last = await cluster.GetAsync('b', key);
        last.ShouldNotBeNull();
        for (int i = 0; i < 20; i++)
        {
            foreach (char writer in names)
            {
                foreach (char reader in names) (await cluster.GetAsync(reader, key)).ShouldBe(last, $"at {reader}");
                await cluster.SetAsync(writer, key, last = $"{writer}{i}");
            }

            await cluster.PassAsync(100);
        }
    }
}
