using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Analysis;

/// <summary>The dashboard repeats an open lookup every second, which must not affect the cache.</summary>
public sealed class RepeatedLookupTests
{
    [Fact]
    public void Explaining_a_key_is_no_read_and_does_not_keep_it_alive() => VirtualCluster.Run(2, _ => { }, async all =>
    {
        CacheGroup group = all.Nodes[0].GetGroup();
        await group.SetAsync("pine", new CacheValue("nut"u8.ToArray()) { TimeToIdle = TimeSpan.FromSeconds(10) });
        (await group.ExplainAsync("pine")).IsFound.ShouldBeTrue();

        for (int second = 0; second < 15; second++)
        {
            foreach (VirtualNode node in all.Nodes) await node.GetGroup().ExplainAsync("pine");
            await all.PassAsync(1);
        }

        (await group.ExplainAsync("pine")).IsFound.ShouldBeFalse();
        (await all.AnalyzeAsync()).Traffic.Reads.ShouldBe(0);
    });
}
