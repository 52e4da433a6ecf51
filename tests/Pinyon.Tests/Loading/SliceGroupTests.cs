using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Migration;
using Pinyon.Tests.NearCaching;
using Pinyon.Values;

namespace Pinyon.Tests.Loading;

/// <summary>Tests the core's part of sliced files: their descriptions, and the group that stores the slices.</summary>
public sealed class SliceGroupTests
{
    private const string Name = PinyonNodeOptions.DefaultGroup;
    private const int SliceLength = 100_000;

    private static readonly CacheKey MovingKey = ChangingCluster.KeyOf(("ab", 'a'), ("b", 'b'));

    private int _loads;

    [Fact]
    public void A_description_is_decoded_as_it_was_encoded_and_other_bytes_are_refused()
    {
        var random = new Random(1);
        for (int i = 0; i < 200; i++)
        {
            var head = new byte[random.Next(20)];
            var file = new FileDescription(20 + random.NextInt64(1L << 50), new((ulong)random.NextInt64(), (ulong)i))
            {
                Generation = (ulong)random.NextInt64(),
                Source = (ulong)random.NextInt64(),
                SliceLength = random.Next(1, int.MaxValue),
            };
            random.NextBytes(head);
            byte[] encoded = (file with { Head = head }).Encode();

            FileDescription decoded = FileDescription.Decode(encoded).ShouldNotBeNull();

            (decoded with { Head = default }).ShouldBe(file);
            decoded.Head.ToArray().ShouldBe(head);
            FileDescription.Decode(encoded.AsMemory(0, random.Next(encoded.Length - head.Length))).ShouldBeNull();
            FileDescription.Decode(encoded.AsMemory(1)).ShouldBeNull();
        }
    }

    [Fact]
    public void Slices_are_loaded_once_and_survive_a_leave_and_a_long_time() => Run("abc", async cluster =>
    {
        await Task.WhenAll("abc".Select(node => ReadSlicesAsync(cluster[node], count: 30)));

        await cluster.ChangeAsync("bc");
        await cluster.PassAsync(200_000);

        await ReadSlicesAsync(cluster['b'], count: 30);
        _loads.ShouldBe(30);
        cluster['b'].Api.Groups.Names.ShouldBe([Name]);
        cluster['b'].LocalGroups.Announcement.Groups.Keys.ShouldBe([Name]);
        cluster['b'].Api.Groups.OpenSlices($"{Name} (slices)").ShouldBeNull();
    });

    [Fact]
    public void An_expired_description_can_be_revalidated_for_longer_than_a_value() => Run("a", async cluster =>
    {
        await cluster.On('a').Api.OpenValueOrFileAsync("f", load: true, start: 0, default);

        await cluster.PassAsync(800_000);

        CacheEntry? entry = await cluster.On('a').Api.OpenValueOrFileAsync("f", load: true, start: 0, default);
        (entry!.Value.Status, entry.Value.Type).ShouldBe((CacheEntryStatus.Revalidated, EntryType.File));
    });

    [Fact]
    public void Slices_do_not_raise_the_guarantee_of_their_group() => Run("a", async cluster =>
    {
        cluster['a'].Api.Groups.Declare(new GroupOptions { Name = "other" });
        CacheGroup other = cluster['a'].GetGroup("other");
        await ReadSlicesAsync(cluster['a'], count: 200);
        await FillAsync(cluster.On('a'));

        await FillAsync(other);

        LocalGroup slices = cluster['a'].GetLocalGroup($"{Name} (slices)");
        slices.Statistics.BudgetBytes.ShouldBe(0);
        other.Statistics.UsedBytes.ShouldBeGreaterThan(other.Statistics.BudgetBytes * 3 / 4);
        slices.Statistics.UsedBytes.ShouldBeInRange(1 << 20, cluster.On('a').Statistics.UsedBytes * 3 / 4);

        static async Task FillAsync(CacheGroup group)
        {
            for (int i = 0; i < 4_000; i++) await group.SetAsync($"{i}", new CacheValue(new byte[4_000]));
        }
    });

    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, 2)]
    public void A_description_migrates_only_to_a_member_that_knows_its_type(bool isPreviousRelease, int loads) =>
        Run("", async cluster =>
        {
            cluster.WrapTransport =
                inner => isPreviousRelease ? new ReadThroughCluster.PreviousReleaseTransport(inner) : inner;
            await cluster.StartUntilReadyAsync('a', "a");
            cluster.Set("ab");
            await cluster.StartUntilReadyAsync('b', "ab");
            await cluster.On('b').Api.OpenValueOrFileAsync(MovingKey, load: true, start: 5, default);

            await cluster.ChangeAsync("b");

            CacheEntry? entry =
                await cluster.On('b').Api.OpenValueOrFileAsync(MovingKey, load: true, start: 5, default);
            FileDescription.Decode(entry!.Value.Bytes).ShouldNotBeNull().Length.ShouldBe(1L << 40);
            _loads.ShouldBe(loads);
        });

    [Theory]
    [InlineData((int)PeerOperation.Load, (int)PeerStatus.LoadFailed)]
    [InlineData((int)PeerOperation.Get, (int)PeerStatus.NotFound)]
    [InlineData((int)PeerOperation.Touch, (int)PeerStatus.NotFound)]
    [InlineData((int)PeerOperation.Explain, (int)PeerStatus.NotFound)]
    public void A_node_of_the_previous_release_gets_an_error_or_a_miss_instead_of_a_description(
        int operation, int status) => Run("a", async cluster =>
    {
        await cluster.On('a').Api.OpenValueOrFileAsync("f", load: true, start: 0, default);
        var header = new PeerHeader(cluster['a'].RingChecksum, 0, IsRedirected: false, NotAfter: ulong.MaxValue);
        var request = new PeerRequest((PeerOperation)operation, Name, header, [new PeerItem("f")])
        {
            IsFromPreviousRelease = true,
        };

        using PeerReply reply = await cluster['a'].Handler.HandleAsync(request, default);

        (reply.Results[0].Status, reply.Results[0].Type).ShouldBe(((PeerStatus)status, EntryType.String));
    });

    [Fact]
    public void A_group_cannot_have_the_name_of_a_slice_group() =>
        new GroupOptions { Name = "a (slices)" }.Validate().ShouldHaveSingleItem().ShouldContain("reserved");

    private static async Task ReadSlicesAsync(PinyonNode node, int count)
    {
        CacheGroup slices = node.Api.Groups.OpenSlices(Name).ShouldNotBeNull();
        for (int i = 0; i < count; i++) (await slices.GetAsync($"{i}")).ShouldNotBeNull().Length.ShouldBe(SliceLength);
    }

    private void Run(string nodes, Func<ChangingCluster, Task> test)
    {
        GroupOptions group = ChangingCluster.Group();
        byte[] description = new FileDescription(1L << 40, Version: 1) { SliceLength = SliceLength }.Encode();
        LoadResult file = LoadResult.Found(description) with { Type = EntryType.File, Validator = "1" };
        group.TimeToLive = TimeSpan.FromMinutes(3);
        group.Loader = (_, context, _) => Count(context.Validator is null ? file : LoadResult.NotModified);
        group.SliceLoader = (_, _, _) => Count(LoadResult.Found(new byte[SliceLength]));
        group.LoadScheduler = new ImmediateScheduler();
        ChangingCluster.Run(nodes, group, test);

        ValueTask<LoadResult> Count(LoadResult result)
        {
            _loads++;
            return new(result);
        }
    }
}
