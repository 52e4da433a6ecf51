using Pinyon.Peers;

namespace Pinyon.Tests.Handoff;

/// <summary>A handoff keeps to its rate, shows how far it is, and goes on after a call that failed.</summary>
public sealed class HandoffPaceTests
{
    private static readonly CacheKey[] Keys = [.. ChangingCluster.KeysOf(("abc", 'c')).Take(2_000)];

    private static readonly string Value = new('x', 1_000);

    [Fact]
    public void Leave_WithARate_TakesItsTimeAndShowsItsProgress() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            cluster.HandoffBytesPerSecond = 200_000;
            cluster.Start("c", "abc");
            await cluster.ChangeAsync("abc");
            await cluster.PassAsync(5_000);
            foreach (CacheKey key in Keys) await cluster.SetAsync('c', key, Value);
            TimeSpan start = cluster.Time.Elapsed;

            Task leave = cluster['c'].LeaveAsync();
            await cluster.PassAsync(6_000);

            cluster['c'].Statistics.Handoff.SlotsLeaving.ShouldBePositive();
            cluster['c'].Statistics.Handoff.Bytes.ShouldBePositive();
            cluster.Log.Texts.ShouldContain(line => line.Contains("Still bringing slots"));
            await leave;
            (cluster.Time.Elapsed - start).TotalSeconds.ShouldBe(10, tolerance: 0.5);
            foreach (CacheKey key in Keys) (await cluster.GetAsync('a', key)).ShouldBe(Value);
        });

    [Fact]
    public void Leave_WhoseConnectionBreaks_GoesOnWhereItWas() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            foreach (CacheKey key in Keys) await cluster.SetAsync('c', key, Value);
            (int calls, int arrived) = (0, 0);
            cluster.Transport.BeforeDelivery = (_, request) =>
            {
                if (request.Operation is not PeerOperation.Replicate) return default;
                if (++calls == 2) throw new PeerException(PeerFailure.Unreachable, "The connection was reset.");
                arrived += request.Items.Count;
                return default;
            };

            await cluster['c'].LeaveAsync();

            arrived.ShouldBe(Keys.Length);
            foreach (CacheKey key in Keys) (await cluster.GetAsync('a', key)).ShouldBe(Value);
        });
}
