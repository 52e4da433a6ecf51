using Pinyon.Placement;

namespace Pinyon.Tests.Placement;

/// <summary>Prints and checks the figures of docs/internals/ownership.md#routing.</summary>
[Trait("Tier", "full")]
public sealed class SlotTableReport(ITestOutputHelper output)
{
    private const double MaxOverMeanLimit = 1.10;
    private const double MovedOverUnavoidableLimit = 1.20;

    // 92 is the worst of all: there a leave raises every cap by three slots at once, which is 1.5 % of them.
    private static readonly int[] Counts = [2, 3, 5, 10, 20, 50, 92, 100];

    private static readonly string[] NamePatterns = ["node", "cache-", "10.0.0."];

    [Fact]
    public void Balance_and_slot_movement_stay_within_limits_for_2_to_100_members()
    {
        output.WriteLine("| n | max/mean, cap off | max/mean | leave: mean | worst | join: mean | worst |");
        output.WriteLine("|---|---|---|---|---|---|---|");
        foreach (int count in Counts)
        {
            double uncapped = NamePatterns.Max(name => TableOf(count, name, CappedRing.Uncapped).MaxOverMean());
            double capped = NamePatterns.Max(name => TableOf(count, name).MaxOverMean());
            double[] leaves = [.. NamePatterns.SelectMany(name => Leaves(Clusters.Equal(count, name)))];
            double[] joins = [.. NamePatterns.SelectMany(name => Joins(TableOf(count, name)))];

            output.WriteLine(
                $"| {count} | {uncapped:F2} | {capped:F2} | {leaves.Average():F3} | {leaves.Max():F3} "
                    + $"| {joins.Average():F3} | {joins.Max():F3} |");
            capped.ShouldBeLessThanOrEqualTo(MaxOverMeanLimit, $"{count} members");
            leaves.Max().ShouldBeLessThanOrEqualTo(MovedOverUnavoidableLimit, $"a leave of {count} members");
            joins.Max().ShouldBeLessThanOrEqualTo(MovedOverUnavoidableLimit, $"a join to {count} members");
        }
    }

    [Fact]
    public void The_report_prints_the_table_build_time_for_100_members()
    {
        TimeProvider time = TimeProvider.System;
        var members = Clusters.Equal(100);
        double best = double.MaxValue;
        double bestFallback = double.MaxValue;
        for (int round = 0; round < 20; round++)
        {
            long start = time.GetTimestamp();
            var table = new SlotTable(members);
            best = Math.Min(best, time.GetElapsedTime(start).TotalMilliseconds);

            start = time.GetTimestamp();
            table.MemberAt(0, rank: 1).ShouldNotBe(table.OwnerOf(0));
            bestFallback = Math.Min(bestFallback, time.GetElapsedTime(start).TotalMilliseconds);
        }

        output.WriteLine($"100 members: table {best:F2} ms, fallbacks of one member {bestFallback:F2} ms (best of 20)");
    }

    private static IEnumerable<double> Leaves(MembershipSnapshot members) =>
        SlotMovement.OfEveryLeave(members).Select(moves => moves.Ratio);

    private static IEnumerable<double> Joins(SlotTable table) => Enumerable.Range(0, 10).Select(
        i => SlotMovement.Between(new SlotTable(table.Members.With($"joiner-{i}")), table, $"joiner-{i}").Ratio);

    private static SlotTable TableOf(int count, string name, int cap = SlotTable.CapPercent) =>
        new(Clusters.Equal(count, name), cap);
}
