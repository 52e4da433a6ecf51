using Pinyon.Configuration;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Procedures;

/// <summary>Tests what a transaction reads and writes on a single node.</summary>
[Collection(typeof(RunsAlone))]
public sealed class ProcedureViewTests : IAsyncDisposable
{
    private readonly TestCluster _cluster = TestCluster.Of("a");
    private readonly CacheGroup _group;

    public ProcedureViewTests()
    {
        Script.Register(_cluster["a"]);
        _group = _cluster["a"].GetGroup(PinyonNodeOptions.DefaultGroup);
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData("get a; set a 2; get a; set a 1; get a", "nil Stored 2 Stored 1")]
    [InlineData("set a 1; remove a; get a; remove a; set a 0; get a", "Stored True nil False Stored 0")]
    [InlineData("set a xyz; write a 2 ab; get a; range a 1 2; range a 9 2", "Stored Stored xyab ya ")]
    [InlineData("write a 2 ab; write a 5 c; get a", "Stored Stored \0\0ab\0c")]
    [InlineData("expire a 5; set a 1; expire a 5; get a", "NotFound Stored Stored 1")]
    [InlineData("set a 1; write a 999999999 x; fill a 20000000; get a", "Stored TooLarge TooLarge 1")]
    [InlineData("fill a 3000000; write a 3000000 yz; range a 2999999 9", "Stored Stored xyz")]
    [InlineData("set a xyz; patch a 6 5 b 0 a; get a; patch a 2; get a", "Stored Stored ayz\0\0b Stored ay")]
    [InlineData("patch a 1; set a 1; patch a 999999999; get a", "NotFound Stored TooLarge 1")]
    [InlineData(
        "fill a 300000; patch a 400000 399999 b 7 a; patch a 400000 300001 c; range a 6 2; range a 299999 3",
        "Stored Stored Stored xa x\0c")]
    public async Task A_local_or_routed_transaction_sees_its_own_writes(string script, string expected)
    {
        _group.TryRun(script).ShouldBe(expected);
        await _group.ClearAsync(Cancellation);
        (await _group.RunAsync(script)).ShouldBe(expected);
    }

    [Fact]
    public async Task Range_writes_and_expiration_changes_keep_the_attributes_of_an_entry()
    {
        var value = new CacheValue("pine"u8.ToArray(), flags: 7) { Tags = ["tree"], ContentType = "text/plain" };
        await _group.SetAsync("a", value, Cancellation);

        _group.TryRun("expire a 5000; write a 4 cone; range a 2 4").ShouldBe("Stored Stored neco");

        CacheEntry entry = (await _group.GetAsync("a", Cancellation)).ShouldNotBeNull();
        (entry.Flags, entry.ContentType, entry.TimeToLive).ShouldBe((7u, "text/plain", TimeSpan.FromSeconds(5)));
        await _group.RemoveByTagAsync("tree", Cancellation);
        _group.TryRun("get a; write a 0 new; get a").ShouldBe("nil Stored new");
    }

    [Theory]
    [InlineData("set a 1; throw a; set a 2", ProcedureKind.Update, "1")]
    [InlineData("set a 1; undeclared a", ProcedureKind.Update, "1")]
    [InlineData("set a 1", ProcedureKind.ReadOnly, "nil")]
    internal async Task A_procedure_that_throws_keeps_its_earlier_writes_and_unlocks_its_keys(
        string script, ProcedureKind kind, string expected)
    {
        (await _group.RunAsync(script, kind)).ShouldBe(nameof(PeerStatus.ProcedureFailed));
        Should.Throw<InvalidOperationException>(() => _group.TryRun(script, kind));

        Task<string?> onAnotherThread = Task.Factory.StartNew(
            () => _group.TryRun("get a"), Cancellation, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        (await onAnotherThread.WaitAsync(TimeSpan.FromSeconds(20), Cancellation)).ShouldBe(expected);
    }

    [Theory]
    [InlineData("set k 1", "set k 1", true)]
    [InlineData("set k 1", "expire k 9000", true)]
    [InlineData("set k 1", "remove k", true)]
    [InlineData("set k 1", "clear", true)]
    [InlineData("set k 1; expire k 5", "wait", true)]
    [InlineData("set k 1", "get k; set other 1", false)]
    [InlineData("get k", "set k 1; remove k", true)]
    [InlineData("get k", "plain set, plain remove", true)]
    [InlineData("get k", "plain set, clear", true)]
    [InlineData("get k", "set k 1; expire k 5, wait", true)]
    [InlineData("get k", "remove k, plain remove, clear, wait, set other 1", false)]
    public async Task The_change_stamp_of_a_key_differs_only_after_the_key_changes(
        string before, string actions, bool isChanged)
    {
        _group.TryRun(before);
        string stamp = _group.TryRun("stamp k", ProcedureKind.ReadOnly).ShouldNotBeNull();

        foreach (string action in actions.Split(", "))
        {
            if (action == "clear") await _group.ClearAsync(Cancellation);
            else if (action == "wait") _cluster.Time.Advance(TimeSpan.FromSeconds(1));
            else if (action == "plain set") await _group.SetAsync("k", new CacheValue(new byte[1]), Cancellation);
            else if (action == "plain remove") await _group.RemoveAsync("k", Cancellation);
            else _group.TryRun(action).ShouldNotBeNull();
        }

        (_group.TryRun("stamp k") != stamp).ShouldBe(isChanged);
    }

    [Fact]
    public void The_oldest_change_stamp_is_invalidated_when_the_limit_is_exceeded()
    {
        string? oldest = _group.TryRun("stamp first");
        string? second = _group.TryRun("stamp second");

        for (int i = 1; i < MemoryPlan.Embedded.QueueKeys; i++) _group.TryRun($"stamp k{i}");

        _group.TryRun("stamp second").ShouldBe(second);
        _group.TryRun("stamp first").ShouldNotBe(oldest);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_transaction_with_too_many_keys_is_refused()
    {
        string script = string.Join("; ", Enumerable.Range(0, PeerProcedure.MaxKeys).Select(i => $"add k{i} {i}"));

        (await _group.RunAsync(script)).ShouldEndWith($" {PeerProcedure.MaxKeys - 1}");

        _group.TryRun($"{script}; get more").ShouldBeNull();
        (await Should.ThrowAsync<CacheException>(() => _group.RunAsync($"{script}; get more")))
            .Failure.ShouldBe(CacheFailure.TooLarge);
        _group.TryRun("get k7").ShouldBe("7");
    }

    [Fact]
    public void A_local_update_of_a_small_value_allocates_nothing()
    {
        _group.TryRun("set k 1");
        for (int i = 0; i < 100; i++) Update();
        long before = Allocations.OnThisThread();

        for (int i = 0; i < 1000; i++) Update();

        (Allocations.OnThisThread() - before).ShouldBeLessThan(1000);

        void Update()
        {
            using ProcedureContext transaction = _group.Api.CreateProcedureContext(ProcedureKind.Update);
            transaction.Declare("k"u8);
            if (!transaction.TryBegin()) throw new InvalidOperationException("The transaction must be routed.");
            transaction.TryRead("k"u8, out EntryMetadata entry, out ReadOnlySpan<byte> value);
            transaction.Set("k"u8, value, entry.Attributes);
            transaction.WriteRange("k"u8, 0, "2"u8);
            transaction.SetExpiration("k"u8, transaction.Now + 1000, timeToIdle: 0);
        }
    }
}
