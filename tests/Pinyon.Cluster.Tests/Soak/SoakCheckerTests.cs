namespace Pinyon.Cluster.Tests.Soak;

/// <summary>Shows that the soak test detects each kind of wrong response.</summary>
public sealed class SoakCheckerTests
{
    private static readonly SoakKey Key = new(Release.DefaultGroup, "key");

    private readonly SoakChecker _checker = new("main");

    [Fact]
    public void A_read_after_an_acknowledged_write_must_not_return_an_older_value()
    {
        string older = Write(Key);
        string newer = Write(Key);

        Read(Key, older).ShouldBe(Verdict.Stale);
        Read(Key, newer).ShouldBe(Verdict.Correct);
        Read(Key, null).ShouldBe(Verdict.Miss);
    }

    [Fact]
    public void A_read_that_overlaps_a_write_may_return_either_value()
    {
        string older = Write(Key);
        _checker.TryBeginWrite(Key, out string newer).ShouldBeTrue();
        _checker.TryBeginWrite(Key, out _).ShouldBeFalse();
        PendingRead read = _checker.BeginRead(Key);
        _checker.EndWrite(Key, isAcknowledged: true);

        _checker.EndRead(read, older).ShouldBe(Verdict.Correct);
        _checker.EndRead(read, newer).ShouldBe(Verdict.Correct);
    }

    [Fact]
    public void A_read_after_a_failed_write_may_return_either_value()
    {
        string older = Write(Key);
        string newer = Write(Key, isAcknowledged: false);

        Read(Key, older).ShouldBe(Verdict.Correct);
        Read(Key, newer).ShouldBe(Verdict.Correct);
    }

    [Fact]
    public void A_value_never_written_to_the_key_is_flagged_even_during_a_failure()
    {
        string value = Write(Key);
        _checker.Condition = ClusterCondition.Failing;

        Read(Key, Key.CreateValue("neighbor", 1)).ShouldBe(Verdict.Foreign);
        Read(Key, Write(Key with { Name = "other" })).ShouldBe(Verdict.Foreign);
        Read(Key, Write(Key with { Group = Release.SessionsGroup })).ShouldBe(Verdict.Foreign);
        Read(Key, Key.CreateValue("main", 2)).ShouldBe(Verdict.Foreign);
        Read(Key, value[..^1]).ShouldBe(Verdict.Foreign);
        Read(Key, "").ShouldBe(Verdict.Foreign);
    }

    [Fact]
    public void A_loaded_value_must_come_from_the_origin_of_the_same_cluster()
    {
        var page = new SoakKey(Release.PagesGroup, "page");

        Read(page, "/main/pages/page").ShouldBe(Verdict.Correct);
        Read(page, "/neighbor/pages/page").ShouldBe(Verdict.Foreign);
        Read(page, null).ShouldBe(Verdict.Failed);
    }

    [Fact]
    public void A_stale_read_after_a_kill_is_tolerated_only_until_the_cluster_settles()
    {
        string older = Write(Key);
        Write(Key);

        _checker.Condition = ClusterCondition.Failing;
        Read(Key, older).ShouldBe(Verdict.ExcusedStale);
        _checker.Condition = ClusterCondition.Healthy;
        Read(Key, older).ShouldBe(Verdict.Stale);
    }

    private string Write(SoakKey key, bool isAcknowledged = true)
    {
        _checker.TryBeginWrite(key, out string value).ShouldBeTrue();
        _checker.EndWrite(key, isAcknowledged);
        return value;
    }

    private Verdict Read(SoakKey key, string? value) => _checker.EndRead(_checker.BeginRead(key), value);
}
