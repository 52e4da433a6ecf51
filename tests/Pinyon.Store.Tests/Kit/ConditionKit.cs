namespace Pinyon.Store.Tests.Kit;

/// <summary>Tests each write condition against a missing entry and against an entry with version 5.</summary>
public abstract class ConditionKit(StoreSetup setup) : StoreKit(setup)
{
    private const long Ended = 100;

    [Theory]
    [InlineData(Condition.Always, 4, 0, true)]
    [InlineData(Condition.IfAbsent, 6, 0, false)]
    [InlineData(Condition.IfPresent, 4, 0, true)]
    [InlineData(Condition.IfVersion, 4, 5, true)]
    [InlineData(Condition.IfVersion, 6, 4, false)]
    [InlineData(Condition.IfVersion, 6, 0, false)]
    [InlineData(Condition.IfNewer, 4, 0, false)]
    [InlineData(Condition.IfNewer, 6, 0, true)]
    internal void Every_operation_checks_its_condition_against_the_existing_entry(
        Condition when, ulong version, ulong expected, bool holds)
    {
        var options = new WriteOptions(version, When: when, ExpectedVersion: expected);
        WriteResult refused = new(WriteStatus.ConditionFailed, 5);
        WriteResult stored = new(WriteStatus.Stored, version);

        EntryStore store = WithVersionFive();
        store.Put("key", "new", options).ShouldBe(holds ? stored : refused);
        store.Get("key").ShouldBe(holds ? "new" : "old");
        store.Info("key").Version.ShouldBe(holds ? version : 5);

        store = WithVersionFive();
        store.Renew("key", options with { ExpiresAt = 50 }).ShouldBe(holds ? stored : refused);
        store.Get("key", 50).ShouldBe(holds ? null : "old");

        store = WithVersionFive();
        store.Delete("key", options).ShouldBe(holds ? new(WriteStatus.Removed, 0) : refused);
        store.Get("key").ShouldBe(holds ? null : "old");
    }

    [Theory]
    [InlineData("ole", true)]
    [InlineData("olda", true)]
    [InlineData("old", false)]
    [InlineData("olc", false)]
    [InlineData("", false)]
    public void IfNewer_breaks_a_version_tie_in_favor_of_the_bytewise_greater_value(string value, bool wins)
    {
        EntryStore store = WithVersionFive();

        store.Put("key", value, new WriteOptions(5, When: Condition.IfNewer)).Status
            .ShouldBe(wins ? WriteStatus.Stored : WriteStatus.ConditionFailed);

        store.Get("key").ShouldBe(wins ? value : "old");
    }

    [Theory]
    [InlineData("o", "le", true)]
    [InlineData("p", "", true)]
    [InlineData("olda", "a", true)]
    [InlineData("ol", "d", false)]
    [InlineData("n", "zzz", false)]
    public void IfNewer_compares_the_concatenated_prefix_and_value_on_a_version_tie(
        string prefix, string value, bool wins)
    {
        EntryStore store = WithVersionFive();
        var options = new WriteOptions(5, When: Condition.IfNewer);

        store.Write(new EntryKey("key"u8), prefix.Bytes(), value.Bytes(), options, now: 0).Status
            .ShouldBe(wins ? WriteStatus.Stored : WriteStatus.ConditionFailed);

        store.Get("key").ShouldBe(wins ? prefix + value : "old");
    }

    [Fact]
    public void On_a_version_tie_IfNewer_accepts_a_removal_but_not_an_expiration_change()
    {
        EntryStore store = WithVersionFive();
        var options = new WriteOptions(5, When: Condition.IfNewer);

        store.Renew("key", options).ShouldBe(new WriteResult(WriteStatus.ConditionFailed, 5));
        store.Delete("key", options).ShouldBe(new WriteResult(WriteStatus.Removed, 0));
    }

    [Theory]
    [InlineData(Condition.Always, true)]
    [InlineData(Condition.IfAbsent, true)]
    [InlineData(Condition.IfPresent, false)]
    [InlineData(Condition.IfVersion, false)]
    [InlineData(Condition.IfNewer, true)]
    internal void A_condition_treats_an_expired_entry_as_missing(Condition when, bool mayWrite)
    {
        var options = new WriteOptions(1, When: when, ExpectedVersion: 5);
        WriteResult written = mayWrite ? new(WriteStatus.Stored, 1) : new(WriteStatus.ConditionFailed, 0);
        WriteResult absent = new(WriteStatus.NotFound, 0);

        Create().Put("key", "new", options).ShouldBe(written);
        Create().Renew("key", options).ShouldBe(absent);
        Create().Delete("key", options).ShouldBe(absent);

        WithVersionFive().Put("key", "new", options, Ended).ShouldBe(written);
        WithVersionFive().Renew("key", options, Ended).ShouldBe(absent);
        WithVersionFive().Delete("key", options, Ended).ShouldBe(absent);
    }

    [Fact]
    public void The_loser_of_an_IfVersion_race_can_retry_with_the_returned_version()
    {
        EntryStore store = Create();
        store.Put("n", "0", new WriteOptions(1));
        var first = new WriteOptions(2, When: Condition.IfVersion, ExpectedVersion: store.Info("n").Version);
        var second = new WriteOptions(3, When: Condition.IfVersion, ExpectedVersion: store.Info("n").Version);

        store.Put("n", "1", first).Status.ShouldBe(WriteStatus.Stored);
        WriteResult lost = store.Put("n", "1", second);

        lost.ShouldBe(new WriteResult(WriteStatus.ConditionFailed, 2));
        store.Put("n", "2", second with { ExpectedVersion = lost.CurrentVersion }).Status.ShouldBe(WriteStatus.Stored);
    }

    private EntryStore WithVersionFive()
    {
        EntryStore store = Create();
        store.Put("key", "old", new WriteOptions(5, ExpiresAt: Ended));
        return store;
    }
}
