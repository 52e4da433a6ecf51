using Pinyon.Testing.InProcess;
using Pinyon.Tests.Migration;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests;

public sealed class HashTagTests
{
    private const string Warning = "37 OversizedSlot";

    private static readonly CacheKey[] JsonKeys =
        [.. Enumerable.Range(0, 3_000).Select(page => new CacheKey($$"""{"filter":{"shop":1},"page":{{page}}}"""))];

    private static readonly CacheKey[] UserKeys =
        [.. Enumerable.Range(0, 600).Select(i => new CacheKey($"{{user{i % 60}}}:{i}"))];

    [Fact]
    public void JSON_keys_are_spread_over_all_members_by_default() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            foreach (CacheKey key in JsonKeys) await cluster.SetAsync('a', key, "page");
            await cluster.PassAsync(11_000);

            foreach (char name in "abc")
            {
                cluster.On(name).Statistics.Entries.ShouldBeInRange(850, 1150);
                cluster.On(name).Statistics.OversizedSlotEntries.ShouldBe(0);
            }

            cluster.Log.Events.ShouldNotContain(Warning);
        });

    [Fact]
    public void A_slot_overfilled_by_JSON_keys_is_logged_once_and_counted_until_cleared() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(hashTags: true), async cluster =>
        {
            CacheGroup owner = cluster.On(cluster.On('a').GetOwner(JsonKeys[0]).Name[0]);
            foreach (CacheKey key in JsonKeys) await cluster.SetAsync('a', key, "page");
            await cluster.PassAsync(11_000);

            owner.Statistics.OversizedSlotEntries.ShouldBe(JsonKeys.Length);
            cluster.Log.Events.Count(logged => logged == Warning).ShouldBe(1);

            await owner.ClearAsync();
            await cluster.PassAsync(11_000);
            owner.Statistics.OversizedSlotEntries.ShouldBe(0);
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Keys_with_braces_stay_readable_and_countable_through_membership_changes(bool hashTags) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1, hashTags: hashTags), async cluster =>
        {
            foreach (char name in "abc") await cluster[name].JoinAsync();
            foreach (CacheKey key in UserKeys) await cluster.SetAsync('a', key, $"{key}");

            cluster.Start("d", "abcd");
            await ShouldHaveAllAfterAsync("abcd");
            await cluster.StopAsync('b');
            await ShouldHaveAllAfterAsync("acd");
            await cluster['c'].LeaveAsync();
            await cluster.StopAsync('c');
            await ShouldHaveAllAfterAsync("ad");

            async Task ShouldHaveAllAfterAsync(string members)
            {
                await cluster.ChangeAsync(members);
                await cluster.PassAsync(10_000);
                foreach (CacheKey key in UserKeys) (await cluster.GetAsync('d', key)).ShouldBe($"{key}");
                (await cluster.On('a').CountAsync()).ShouldBe(UserKeys.Length);
                members.Sum(name => cluster.On(name).Statistics.Entries).ShouldBe(2 * UserKeys.Length);
            }
        });

    [Fact]
    public void A_key_reused_from_a_hash_tag_group_has_its_usual_owner_in_a_plain_group()
    {
        List<CacheKey> loaded = [];
        var tagged = new GroupOptions
        {
            Name = "tagged",
            UseHashTags = true,
            LoadScheduler = new ImmediateScheduler(),
            Loader = (key, _, _) =>
            {
                loaded.Add(key);
                return new(LoadResult.NotFound);
            },
        };
        var cluster = new TestCluster { Groups = [tagged, new GroupOptions { Name = "plain" }] };
        Member[] members = [TestCluster.MemberNamed("a"), TestCluster.MemberNamed("b")];
        VirtualTimeContext.Run(cluster.Time, TimeSpan.FromMinutes(1), async () =>
        {
            await using TestCluster disposed = cluster;
            foreach (Member member in members) cluster.Start(member.Name, members);
            CacheGroup plain = cluster["a"].GetGroup("plain");
            foreach (CacheKey key in UserKeys[..60]) await cluster["a"].GetGroup("tagged").GetAsync(key);

            foreach (CacheKey key in loaded) await plain.SetAsync(key, new CacheValue("nut"u8.ToArray()));

            foreach (CacheKey key in UserKeys[..60]) (await plain.GetAsync(key)).ShouldNotBeNull();
            (await plain.ExplainAsync(loaded[0])).Slot.ShouldBe(UserKeys[0].Slot);
            (await cluster["b"].GetGroup("tagged").ExplainAsync("{user1000}.followers")).Slot.ShouldBe(3443);
        });
    }
}
