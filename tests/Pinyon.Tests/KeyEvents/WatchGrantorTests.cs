using Pinyon.Configuration;
using Pinyon.KeyEvents;
using Pinyon.Messages;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.KeyEvents;

public sealed class WatchGrantorTests
{
    [Fact]
    public async Task Watches_from_successive_members_share_one_memory_limit()
    {
        const int KeyLength = 1_000;
        string[] watchers = ["b", "c", "d"];
        var plan = MemoryPlan.ForServer(limitBytes: 128 << 20, entryBytes: 16 << 20);
        await using var cluster = new TestCluster { MemoryPlan = plan };
        Member[] members = [.. watchers.Append("a").Select(TestCluster.MemberNamed)];
        foreach (Member member in members) cluster.Start(member.Name, members);
        PinyonNode owner = cluster["a"];
        PeerItem[] items = [.. Enumerable.Range(0, int.MaxValue)
            .Select(i => new PeerItem($"{i}".PadLeft(KeyLength)) { Detail = new KeyWatch(SlotSource: default) })
            .Where(item => owner.GetOwner(item.Key).Name is "a")
            .Take((int)(plan.WatchedKeyBytes / KeyLength * 3 / 4))];

        // Each member watches less than an equal part of the limit at the time when it arrives.
        foreach ((int index, string watcher) in watchers.Index())
        {
            PeerItem[] own = items[..(items.Length / (index + 1))];
            var header = new PeerHeader(owner.RingChecksum, Clock: 0, IsRedirected: false, NotAfter: 0)
            {
                Sender = watcher,
            };
            var renewal = new PeerItem { Detail = new WatchLeaseRenewal(NameList.Empty) };
            ((KeyEventHub)owner.Api.KeyEvents).HandleWatches(
                new PeerRequest(PeerOperation.WatchKeys, PinyonNodeOptions.DefaultGroup, header, [renewal, .. own]));

            ((KeyEventHub)owner.Api.KeyEvents).Grantor.WatchedBytes
                .ShouldBeInRange(plan.WatchedKeyBytes / 4, plan.WatchedKeyBytes + (2 * KeyLength), watcher);
        }
    }
}
