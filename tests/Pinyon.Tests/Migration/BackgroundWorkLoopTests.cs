using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Migration.Transfer;

namespace Pinyon.Tests.Migration;

/// <summary>Tests the rounds of background work and the backoff between them.</summary>
public sealed class BackgroundWorkLoopTests
{
    [Fact]
    public void Wake_DuringARound_IsFollowedByAnother() => Run(async (cluster, loop) =>
    {
        int rounds = 0;
        loop.Wake(WorkAsync);
        loop.Wake(WorkAsync);
        await cluster.PassAsync(5);
        loop.Wake(WorkAsync);
        await loop.WhenIdle;

        rounds.ShouldBe(2);

        async Task<WorkRoundResult> WorkAsync()
        {
            rounds++;
            await cluster.PassAsync(10);
            return WorkRoundResult.Done;
        }
    });

    [Fact]
    public void Round_ThatThrows_IsRetriedAfterABackoff() => Run(async (cluster, loop) =>
    {
        List<double> rounds = [];
        TimeSpan before = cluster.Time.Elapsed;
        loop.Wake(() =>
        {
            rounds.Add((cluster.Time.Elapsed - before).TotalMilliseconds);
            return rounds.Count < 6
                ? throw new InvalidOperationException("odd")
                : Task.FromResult(WorkRoundResult.Done);
        });
        await loop.WhenIdle;

        rounds.ShouldBe([0, 50, 150, 350, 750, 1150]);
    });

    [Fact]
    public void Wake_DuringABackoff_CancelsIt() => Run(async (cluster, loop) =>
    {
        int rounds = 0;
        Func<Task<WorkRoundResult>> work = () =>
            Task.FromResult(++rounds < 5 ? WorkRoundResult.RetryLater : WorkRoundResult.Done);
        loop.Wake(work);
        await cluster.PassAsync(360); // the fourth round starts 350 ms after the first, followed by a backoff of 400 ms
        rounds.ShouldBe(4);

        loop.Wake(work);
        await cluster.PassAsync(50);

        rounds.ShouldBe(5);
    });

    private static void Run(Func<ChangingCluster, BackgroundWorkLoop, Task> test) =>
        ChangingCluster.Run("a", ChangingCluster.Group(), cluster => test(
            cluster, new BackgroundWorkLoop(cluster['a'].Views, NullLogger.Instance, TimeSpan.FromMilliseconds(400))));
}
