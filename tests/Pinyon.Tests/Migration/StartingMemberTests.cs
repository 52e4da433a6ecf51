using Pinyon.Cluster;
using Pinyon.Messages;

namespace Pinyon.Tests.Migration;

/// <summary>
/// Tests a restarted member that is reachable before it has found the others and requested its slots.
/// </summary>
public sealed class StartingMemberTests
{
    /// <summary>Longer than the request timeout. A start may take up to 5 s.</summary>
    private const int StartTime = 4_000;

    private static CacheKey Key { get; } = ChangingCluster.KeyOf(("abc", 'b'));

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Restart_ThatTakesItsTime_CostsTheOthersNoRequest(bool isLossNoticed) => Run("abc", async cluster =>
    {
        foreach (char name in "abc") await cluster.SetAsync(name, Key, "old");
        await cluster.StopAsync('b');
        if (isLossNoticed) await cluster.SetAsync('a', Key, "meanwhile");

        cluster.Start("b", "b", isReady: false);
        TimeSpan began = cluster.Time.Elapsed;
        await cluster.SetAsync('a', Key, "new");
        (await cluster.GetAsync('c', Key)).ShouldBe("new");
        await cluster.PassAsync(StartTime);
        (await cluster.GetAsync('a', Key)).ShouldBe("new");
        await cluster.SetAsync('c', Key, "newer");
        (cluster.Time.Elapsed - began).ShouldBeLessThan(TimeSpan.FromMilliseconds(StartTime + 500));

        cluster.SetAt('b', "abc");
        await cluster['b'].JoinAsync();
        for (int i = 0; i < 20; i++)
        {
            foreach (char name in "abc") (await cluster.GetAsync(name, Key)).ShouldBe("newer");
            await cluster.PassAsync(100);
        }

        cluster.ShouldBeSettled("abc");
    });

    [Fact]
    public void Fallback_OfARestartedOwnerWhoseStatusIsSlow_StillServesTheWrite() => Run("ab", async cluster =>
    {
        CacheKey key = ChangingCluster.KeyOf(("ab", 'b'));
        await cluster.SetAsync('a', ChangingCluster.KeyOf(("ab", 'a')), "own");
        await cluster.StopAsync('b');
        await cluster.SetAsync('a', key, "written");
        cluster.Transport.BeforeDelivery = async (_, request) =>
            await cluster.PassAsync(
                request.Operation is PeerOperation.ExchangeSlotStatus ? 500 : 0);

        cluster.Start("b", "ab");

        for (int i = 0; i < 30; i++)
        {
            (await cluster.GetAsync('a', key)).ShouldBe("written");
            await cluster.PassAsync(100);
        }
    });

    [Fact]
    public void Member_ThatHasJoined_IsDownForNoOtherOne() => Run("ab", async cluster =>
    {
        await cluster.StopAsync('b');
        await cluster['a'].PingAsync("b");
        cluster.Transport.BeforeDelivery = async (to, _) => await cluster.PassAsync(to.Name is "b" ? 300 : 0);

        cluster.Start("b", "ab", isReady: false);
        await cluster['b'].JoinAsync();

        cluster['a'].Statistics.LinksDown.ShouldBe(0);
    });

    // With gossip, the others see the new process before it requests its slots.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Restart_KnownBeforeItJoins_CostsTheOthersNoRequest(bool isLossNoticed) => Run("abc", async cluster =>
    {
        foreach (char name in "ac") await cluster.SetAsync(name, Key, "old");
        await cluster.StopAsync('b');
        if (isLossNoticed) await cluster.SetAsync('a', Key, "meanwhile");
        cluster.RenewRunId('b');
        cluster.Start("b", "abc", isReady: false);
        await cluster.ChangeAsync("abc");
        TimeSpan began = cluster.Time.Elapsed;

        await cluster.SetAsync('a', Key, "new");

        (await cluster.GetAsync('c', Key)).ShouldBe("new");
        cluster.Time.Elapsed.ShouldBe(began);
    });

    [Fact]
    public void Restart_AtAnAddressThatTheFallbackLearnsFirst_CostsNoWrite() => Run("abc", async cluster =>
    {
        CacheKey key = ChangingCluster.KeyOf(("abc", 'b'), ("ac", 'c'));
        await cluster.StopAsync('b');
        await cluster.SetAsync('a', key, "meanwhile");
        cluster.Move('b');
        cluster.Start("b", "abc");
        cluster.SetAt('c', "abc");
        while (!cluster['b'].View.IsServing(key.Slot)) await cluster.PassAsync(10);

        Task write = cluster.SetAsync('a', key, "new");
        await cluster.PassAsync(300);
        cluster.SetAt('a', "abc");

        await write;
        foreach (char name in "abc") (await cluster.GetAsync(name, key)).ShouldBe("new");
    });

    [Fact]
    public void Members_ThatPingEachOtherBeforeAnyHasJoined_BecomeOneCluster() => Run("", async cluster =>
    {
        foreach (char name in "abc") cluster.Start($"{name}", "abc", isReady: false);
        MemberLink[] links = [.. "abc".SelectMany(name => cluster[name].View.Links)];
        await Task.WhenAll(links.Select(link => link.ProbeAsync()));
        links.ShouldAllBe(link => link.State == LinkState.Down);

        await Task.WhenAll("abc".Select(name => cluster[name].JoinAsync()));

        await cluster.SetAsync('a', Key, "new");
        await cluster.PassAsync(2_000);
        foreach (char name in "abc") (await cluster.GetAsync(name, Key)).ShouldBe("new");
        links.ShouldAllBe(link => link.State == LinkState.Open);
        cluster.ShouldBeSettled("abc");
    });

    [Fact]
    public void Node_ThatReachesNoOther_AnswersAfterItsStart() => Run("", async cluster =>
    {
        cluster.Start("b", "abc", isReady: false);

        await cluster['b'].JoinAsync();

        await cluster.SetAsync('b', Key, "new");
        (await cluster.GetAsync('b', Key)).ShouldBe("new");
    });

    private static void Run(string names, Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run(names, ChangingCluster.Group(), test);
}
