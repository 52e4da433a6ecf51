using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Invalidation;

/// <summary>Checks the tag removals that return after one round, while their commits are late or lost.</summary>
public sealed class OneRoundRemovalTests
{
    private const string Pages = "pages";

    private static readonly CacheKey KeyAtB = ChangingCluster.KeyInOrder("bca");

    [Fact]
    public void A_removal_from_two_groups_takes_one_round_trip_and_two_requests_per_member() => Run(async cluster =>
    {
        await cluster.SetAsync('c', KeyAtB, "entry");
        await PagesOn(cluster, 'c').SetAsync(KeyAtB, new CacheValue("page"u8.ToArray()) { Tags = ["other"] });
        await cluster.On('c').SetAsync("untouched", new CacheValue("kept"u8.ToArray()) { Tags = ["third"] });
        List<PeerOperation> sent = [];
        cluster.Transport.BeforeDelivery = (member, request) =>
        {
            if (member.Name is "X" || !IsRemoval(request)) return default;
            sent.Add(request.Operation);
            return new(cluster.PassAsync(10));
        };
        long startedAt = cluster.Time.GetTimestamp();

        (await RemoveAsync(cluster, 'a', "tag", "other")).ShouldBeTrue();

        cluster.Time.GetElapsedTime(startedAt).TotalMilliseconds.ShouldBe(10);
        (await cluster.GetAsync('c', KeyAtB)).ShouldBeNull();
        (await PagesOn(cluster, 'c').GetIfPresentAsync(KeyAtB)).ShouldBeNull();
        (await cluster.GetAsync('c', "untouched")).ShouldBe("kept");
        await cluster.PassAsync(10_000);
        sent.CountBy(each => each).ShouldBe(
            [new(PeerOperation.PrepareRemoval, 2), new(PeerOperation.CommitRemoval, 2)]);
    });

    [Theory]
    [InlineData('a')]
    [InlineData('b')]
    [InlineData('c')]
    [InlineData('X')]
    public void No_node_serves_an_entry_or_its_copy_before_the_commit(char reader) => Run(async cluster =>
    {
        await cluster.SetAsync('a', KeyAtB, "old");
        for (int i = 0; i < 500; i++)
        {
            await cluster.GetAsync(reader, KeyAtB);
            await cluster.PassAsync(5);
        }

        if (reader is not 'b') cluster.On(reader).Statistics.NearCache.Hits.ShouldBePositive();
        DelayCommits(cluster, 2500);

        (await RemoveAsync(cluster, 'a', "tag")).ShouldBeTrue();

        (await cluster.GetAsync(reader, KeyAtB)).ShouldBeNull();
    });

    [Theory]
    [InlineData('b')]
    [InlineData('X')]
    public void A_write_that_follows_a_removal_is_kept_although_its_owner_has_a_slow_clock(char writer) => Run(
        async cluster =>
        {
            DelayCommits(cluster, 100);
            (await RemoveAsync(cluster, 'a', "tag")).ShouldBeTrue();

            await cluster.SetAsync(writer, KeyAtB, "new");

            await cluster.PassAsync(200);
            (await cluster.GetAsync('a', KeyAtB)).ShouldBe("new");
        },
        fastMember: "c");

    [Fact]
    public void The_load_of_a_new_key_that_follows_a_removal_is_stored() => Run(
        async cluster =>
        {
            DelayCommits(cluster, 2);
            (await RemoveAsync(cluster, 'a', "tag")).ShouldBeTrue();

            GetOrLeaseResult miss = await cluster.On('b').GetOrLeaseAsync(KeyAtB, TimeSpan.FromSeconds(30));
            var value = new CacheValue("new"u8.ToArray()) { Tags = ["tag"] };
            await cluster.On('b').TrySetAsync(KeyAtB, value, WriteCondition.IfLeased(miss.Lease!.Value));

            (await cluster.GetAsync('a', KeyAtB)).ShouldBe("new");
        },
        fastMember: "c");

    [Fact]
    public void Requests_for_other_entries_do_not_wait() => Run(async cluster =>
    {
        DelayCommits(cluster, 500);
        (await RemoveAsync(cluster, 'a', "other")).ShouldBeTrue();
        long startedAt = cluster.Time.GetTimestamp();

        await cluster.SetAsync('c', KeyAtB, "kept");

        (await cluster.GetAsync('c', KeyAtB)).ShouldBe("kept");
        cluster.Time.GetElapsedTime(startedAt).ShouldBe(TimeSpan.Zero);
    });

    [Fact]
    public void An_entry_does_not_disappear_while_another_member_can_still_serve_its_copy() => Run(async cluster =>
    {
        await cluster.SetAsync('a', KeyAtB, "old");
        cluster.Transport.BeforeDelivery = (member, request) =>
            member.Name is "c" && IsRemoval(request) ? new(cluster.PassAsync(400)) : default;
        Task<bool> removal = RemoveAsync(cluster, 'a', "tag");
        await cluster.PassAsync(1);

        Task<string?> read = cluster.GetAsync('b', KeyAtB);
        await cluster.PassAsync(300);

        read.IsCompleted.ShouldBeFalse();
        (await removal).ShouldBeTrue();
        (await read).ShouldBeNull();
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_value_built_from_an_entry_of_a_late_member_is_not_stored(bool isCommitLost) => Run(async cluster =>
    {
        CacheKey innerAtC = ChangingCluster.KeyInOrder("cab");
        await cluster.SetAsync('a', innerAtC, "old");
        cluster.Transport.BeforeDelivery = (member, request) => request.Operation switch
        {
            PeerOperation.PrepareRemoval when member.Name is "c" => new(cluster.PassAsync(50)),
            PeerOperation.CommitRemoval => new(cluster.PassAsync(isCommitLost ? 60_000 : 50)),
            _ => default,
        };
        Task<bool> removal = RemoveAsync(cluster, 'a', "tag");
        await cluster.PassAsync(10);
        GetOrLeaseResult miss = await PagesOn(cluster, 'b').GetOrLeaseAsync(KeyAtB, TimeSpan.FromSeconds(30));
        (await cluster.GetAsync('b', innerAtC)).ShouldBe("old");
        (await removal).ShouldBeTrue();

        var page = new CacheValue("old page"u8.ToArray()) { Tags = ["tag"] };
        await PagesOn(cluster, 'b').TrySetAsync(KeyAtB, page, WriteCondition.IfLeased(miss.Lease!.Value));

        (await PagesOn(cluster, 'c').GetIfPresentAsync(KeyAtB)).ShouldBeNull();
    });

    [Fact]
    public void The_members_complete_the_removal_of_a_sender_that_has_died() => Run(async cluster =>
    {
        await cluster.SetAsync('a', KeyAtB, "old");
        DelayCommits(cluster, 600_000);
        (await RemoveAsync(cluster, 'a', "tag")).ShouldBeTrue();
        await cluster.StopAsync('a');

        (await cluster.GetAsync('c', KeyAtB)).ShouldBeNull();
        await cluster.PassAsync(6000);

        "bcX".ShouldAllBe(name => cluster.On(name).Api.L2.Watermarks.Prepared.IsEmpty);
        cluster.On('b').Api.L2.Watermarks.ToArray().ShouldBe(cluster.On('c').Api.L2.Watermarks.ToArray());
        await cluster.SetAsync('c', KeyAtB, "new");
        await cluster.PassAsync(60_000);
        (await cluster.GetAsync('X', KeyAtB)).ShouldBe("new");
    });

    [Fact]
    public void A_member_that_freezes_before_the_commit_removes_no_later_write() => Run(async cluster =>
    {
        CacheKey keyAtA = ChangingCluster.KeyInOrder("abc");
        DelayCommits(cluster, 10);
        (await RemoveAsync(cluster, 'a', "tag")).ShouldBeTrue();
        cluster.Freeze('c');
        await cluster.SetAsync('a', keyAtA, "new");

        await cluster.PassAsync(3000);
        cluster.Thaw('c');
        await cluster.PassAsync(20_000);

        (await cluster.GetAsync('b', keyAtA)).ShouldBe("new");
    });

    [Fact]
    public void A_member_that_joins_before_the_commit_does_not_serve_the_entry() => Run(async cluster =>
    {
        CacheKey moving = ChangingCluster.KeyOf(("abc", 'b'), ("abcd", 'd'));
        await cluster.SetAsync('a', moving, "old");
        DelayCommits(cluster, 2500);
        (await RemoveAsync(cluster, 'a', "tag")).ShouldBeTrue();

        cluster.Start("d", "abcd");
        await cluster.ChangeAsync("abcd");
        await cluster.PassAsync(500);

        cluster['d'].Views.Current.IsServing(moving.Slot).ShouldBeTrue();
        (await cluster.GetAsync('d', moving)).ShouldBeNull();
        await cluster.PassAsync(2200);
        cluster.On('d').Api.L2.Watermarks.ToArray().ShouldBe(cluster.On('a').Api.L2.Watermarks.ToArray());
    });

    [Theory]
    [InlineData("frozen member")]
    [InlineData("frozen client")]
    [InlineData("unreachable member")]
    [InlineData("other member list")]
    public void A_removal_that_a_node_has_not_confirmed_is_reported_as_incomplete(string fault) => Run(async cluster =>
    {
        if (fault is "frozen member") cluster.Freeze('c');
        if (fault is "frozen client") cluster.Freeze('X');
        if (fault is "unreachable member") cluster.SetLinks("a", "c", InProcessLinkState.Refused);
        if (fault is "other member list") cluster.SetAt('c', "abcd");
        await cluster.PassAsync(1);

        (await RemoveAsync(cluster, 'a', "tag")).ShouldBeFalse();
    });

    [Fact]
    public void A_commit_is_sent_again_after_a_broken_connection() => Run(async cluster =>
    {
        int commits = 0;
        cluster.Transport.BeforeDelivery = (member, request) =>
            member.Name is "c" && request.Operation is PeerOperation.CommitRemoval && ++commits == 1
                ? throw new PeerException(PeerFailure.Unreachable, "The connection was reset.")
                : default;
        (await RemoveAsync(cluster, 'a', "tag")).ShouldBeTrue();

        await cluster.SetAsync('a', KeyAtB, "new");
        await cluster.PassAsync(20_000);

        (await cluster.GetAsync('a', KeyAtB)).ShouldBe("new");
    });

    [Fact]
    public void A_slow_member_makes_no_other_member_repeat_the_removal() => Run(async cluster =>
    {
        int repetitions = 0;
        cluster.Transport.BeforeDelivery = (member, request) =>
        {
            if (request.Operation is PeerOperation.AnnounceRemoval) repetitions++;
            return member.Name is "c" && IsRemoval(request) ? new(cluster.PassAsync(7000)) : default;
        };

        (await RemoveAsync(cluster, 'a', "tag")).ShouldBeFalse();

        await cluster.PassAsync(30_000);
        repetitions.ShouldBe(0);
    });

    [Fact]
    public void After_a_refusal_further_removals_add_no_watermarks_for_a_while() => Run(async cluster =>
    {
        cluster.SetAt('c', "abcd");
        await cluster.PassAsync(1);

        for (int i = 0; i < 10; i++) (await RemoveAsync(cluster, 'a', $"tag-{i}")).ShouldBeFalse();

        cluster.On('b').Statistics.TagWatermarks.ShouldBe(1);
    });

    [Fact]
    public void A_client_removes_in_one_round_too() => Run(async cluster =>
    {
        await cluster.SetAsync('a', KeyAtB, "old");

        (await RemoveAsync(cluster, 'X', "tag")).ShouldBeTrue();

        (await cluster.GetAsync('c', KeyAtB)).ShouldBeNull();
    });

    [Fact]
    public void Concurrent_removals_share_their_requests() => Run(async cluster =>
    {
        int prepares = 0;
        cluster.Transport.BeforeDelivery = (member, request) =>
        {
            if (member.Name is "b" && request.Operation is PeerOperation.PrepareRemoval) prepares++;
            return IsRemoval(request) ? new(cluster.PassAsync(1)) : default;
        };

        bool[] results = await Task.WhenAll(
            Enumerable.Range(0, 30).Select(i => RemoveAsync(cluster, 'a', $"first-{i}", $"second-{i}")));

        results.ShouldAllBe(isRemoved => isRemoved);
        prepares.ShouldBe(2);
        await cluster.PassAsync(10);
        cluster.On('c').Statistics.TagWatermarks.ShouldBe(60);
    });

    private static void Run(Func<ChangingCluster, Task> test, string? fastMember = null) => ChangingCluster.Run(
        "",
        ChangingCluster.Group(),
        async cluster =>
        {
            cluster.Groups = [ChangingCluster.Group(replicas: 1, hotReads: 1), new GroupOptions { Name = Pages }];
            foreach (char name in "abc") cluster.Start($"{name}", "abc", joins: false);
            foreach (char name in "abc") await cluster[name].JoinAsync();
            await cluster.StartUntilReadyAsync('X', "abc");
            foreach ((char from, char to) in "abc".SelectMany(_ => "abc", ValueTuple.Create))
            {
                if (from != to) await cluster[from].PingAsync($"{to}");
            }

            await cluster.PassAsync(100);
            await test(cluster);
        },
        name => TimeSpan.FromMilliseconds(name == fastMember ? 500 : 0));

    private static CacheGroup PagesOn(ChangingCluster cluster, char name) => cluster[name].GetGroup(Pages);

    private static Task<bool> RemoveAsync(ChangingCluster cluster, char name, params string[] tags) =>
        cluster.On(name).Api.Removals.TryRemoveAtOnceAsync(tags, [PagesOn(cluster, name).Api.Removals]);

    private static bool IsRemoval(PeerRequest request) => request.Operation is PeerOperation.PrepareRemoval
        or PeerOperation.CommitRemoval or PeerOperation.AnnounceRemoval or PeerOperation.RemoveTag;

    private static void DelayCommits(ChangingCluster cluster, int milliseconds) =>
        cluster.Transport.BeforeDelivery = (_, request) =>
            request.Operation is PeerOperation.CommitRemoval ? new(cluster.PassAsync(milliseconds)) : default;
}
