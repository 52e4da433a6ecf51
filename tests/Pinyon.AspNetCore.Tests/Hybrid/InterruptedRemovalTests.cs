using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.FrontEnds;
using Pinyon.Messages;
using Pinyon.Testing;
using Pinyon.Values;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests what a removal by tag or prefix leaves behind if it fails after its announcement.</summary>
public sealed class InterruptedRemovalTests
{
    private static readonly PinyonEntryOptions FailSafe =
        new() { IsFailSafeEnabled = true, Expiration = TimeSpan.FromMinutes(10) };

    public static MatrixTheoryData<string, bool> Repeats => new(["replay", "tag", "prefix"], [false, true]);

    [Theory]
    [MemberData(nameof(Repeats))]
    public void Fail_safe_works_after_a_repeat(string how, bool isAnnouncementLate) => Run(async (trio, sender) =>
    {
        VirtualNode reader = await trio.Cluster.AddClientAsync();
        TaskCompletionSource arrival = await InterruptAsync(trio, sender, RemoveAsync);
        if (!isAnnouncementLate) arrival.SetResult();
        await trio.PassAsync(1);
        await trio.Cluster.HealAsync();
        if (how is not "replay") await RemoveAsync();
        await trio.PassAsync(1);
        GetGroup(sender).Api.Removals.HasPending.ShouldBeFalse();
        arrival.TrySetResult();
        await trio.PassAsync(1);

        await trio.WarmAsync("new", FailSafe);
        trio.Cluster.Partition(reader);
        await trio.PassAsync(60);

        (await trio.GetAsync(reader.Get<PinyonHybridCache>(), value: null, options: FailSafe)).ShouldBe("new");

        ValueTask RemoveAsync() => how switch
        {
            "replay" => sender.Get<PinyonHybridCache>().RemoveByTagAsync("tree"),
            "tag" => GetGroup(sender).RemoveByTagAsync("tree"),
            _ => GetGroup(sender).RemoveByPrefixAsync(Trio.Key),
        };
    });

    [Fact]
    public void A_repeat_does_not_end_the_announcement_of_a_running_removal_of_its_tag() => Run(async (trio, sender) =>
    {
        (await InterruptAsync(trio, sender, () => GetGroup(sender).RemoveByTagAsync("tree"))).SetResult();
        await trio.Cluster.HealAsync();
        var resumed = new TaskCompletionSource();
        ulong? heldId = null;
        trio.Cluster.Network.BeforeDelivery = (_, request) =>
            request.Items is [{ Detail: InvalidationRound { Announcement.Id: var id } }] && id == (heldId ??= id)
                ? new(resumed.Task)
                : default;
        Task running = GetGroup(trio.Nodes[0]).RemoveByTagAsync("tree").AsTask();
        await trio.PassAsync(0.01);

        await GetGroup(sender).RemoveByTagAsync("tree");

        trio.Cluster.Nodes.ShouldAllBe(node => IsAnnounced(node));
        resumed.SetResult();
        await running;
        trio.Cluster.Nodes.ShouldAllBe(node => !IsAnnounced(node));
    });

    [Fact]
    public void An_announcement_of_several_tags_ends_with_the_repeat_of_the_last_one() => Run(async (trio, sender) =>
    {
        CacheGroup group = GetGroup(sender);
        (await InterruptAsync(trio, sender, () => new(group.Api.Removals.StartTogether(RemoveBothAsync)))).SetResult();
        await trio.Cluster.HealAsync();

        await group.RemoveByTagAsync("bush");
        await group.RemoveByPrefixAsync("tree");
        trio.Nodes.ShouldAllBe(node => IsAnnounced(node));

        await group.RemoveByTagAsync("tree");
        trio.Nodes.ShouldAllBe(node => !IsAnnounced(node));

        Task RemoveBothAsync() =>
            Task.WhenAll(group.RemoveByTagAsync("tree").AsTask(), group.RemoveByTagAsync("bush").AsTask());
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void An_announcement_that_expires_affects_only_its_own_entries(bool byTag) => Run(async (trio, sender) =>
    {
        VirtualNode reader = await trio.Cluster.AddClientAsync();
        var cache = reader.Get<PinyonHybridCache>();
        await trio.WarmAsync("old", FailSafe);
        L2Result outsideL1 = await GetGroup(reader).Api.L2.ReadAsync(new(Trio.Key, IsForL1: true), default);
        trio.Cluster.Network.BeforeDelivery = (_, request) =>
            request.Items is [{ Detail: InvalidationRound { Watermark: > 0 } }] ? new(trio.PassAsync(600)) : default;
        CacheGroup group = GetGroup(sender);
        await Assert.ThrowsAsync<CacheException>(
            async () => await (byTag ? group.RemoveByTagAsync("tree") : group.RemoveByPrefixAsync(Trio.Key)));
        for (int i = 0; i < 4; i++) await GetUnrelatedAsync(() => "kept");
        IsAnnounced(reader).ShouldBeTrue();

        trio.Cluster.Partition(reader);
        await trio.PassAsync(60);

        IsAnnounced(reader).ShouldBeFalse();
        (await GetUnrelatedAsync(() => throw new IOException("The origin is down."))).ShouldBe("kept");
        await Assert.ThrowsAsync<IOException>(() => trio.GetAsync(cache, value: null, options: FailSafe));
        outsideL1.ChangeToken!.IsInvalidated.ShouldBeTrue();

        ValueTask<string> GetUnrelatedAsync(Func<string> load) =>
            cache.GetOrCreateAsync("unrelated", _ => new ValueTask<string>(load()), FailSafe, ["bush"]);
    });

    // Cuts the sender off when it announces a removal. Its requests arrive when the result is completed.
    private static async Task<TaskCompletionSource> InterruptAsync(Trio trio, VirtualNode sender, Func<ValueTask> call)
    {
        var arrival = new TaskCompletionSource();
        trio.Cluster.Network.BeforeDelivery = async (_, request) =>
        {
            if (request.Operation is not (PeerOperation.PrepareRemoval or PeerOperation.AnnounceRemoval)) return;
            await trio.PassAsync(0.001);
            if (request.Operation is PeerOperation.AnnounceRemoval) trio.Cluster.Partition(sender);
            await arrival.Task;
        };
        await Assert.ThrowsAsync<CacheException>(async () => await call());
        await trio.PassAsync(5); // The sender keeps trying to deliver its last round for one request timeout.
        trio.Cluster.Network.BeforeDelivery = null;
        return arrival;
    }

    private static CacheGroup GetGroup(VirtualNode node) => ((ClusterHybridCache)node.Get<PinyonHybridCache>()).Group;

    // No watermark reaches the highest version, so only an announcement can affect such a copy.
    private static bool IsAnnounced(VirtualNode node) => GetGroup(node).Router.LocalGroup.NearCache!.Removals
        .Affects(ulong.MaxValue, new CacheKey(Trio.Key).Bytes.Span, TagList.Encode(["tree"]));

    private static void Run(Func<Trio, VirtualNode, Task> test) =>
        Trio.Run(async trio => await test(trio, await trio.Cluster.AddClientAsync()));
}
