using Pinyon.Messages;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;

namespace Pinyon.Peering.Tests;

/// <summary>
/// Checks that large messages on a real connection reserve, wait for and release the message budget at both ends.
/// </summary>
/// <remarks>
/// The messages have several values, because a single value is streamed and reserves only a window.
/// </remarks>
public sealed class MessageBudgetsTests : IAsyncLifetime
{
    private const int Large = 900_000;
    private const long Quarter = 2 << 20;

    private static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(30);
    private static readonly PeeringOptions Options = TestPeering.Untimed with
    {
        MaxMessageBytes = 4 << 20,
        MaxInFlightBytes = 4 * Quarter,
    };

    private readonly ManualTimeProvider _ownersTime = new();
    private readonly PeerTransport _transport;
    private readonly PeerTransport _ownersTransport;
    private readonly PinyonNode _owner;
    private readonly HeldPeerHandler _held = new();
    private PeerHost _host = null!;
    private PeerHost _heldHost = null!;

    public MessageBudgetsTests()
    {
        // Both clocks are stopped, because a budget aborts a transfer that stalls for a second while others wait.
        _transport = new PeerTransport(Options);
        _ownersTransport = new PeerTransport(Options with { TimeProvider = _ownersTime });
        _owner = new PinyonNode(new PinyonNodeOptions
        {
            Name = "owner",
            Membership = new StaticMembership([new Member("owner", "127.0.0.1:1")]),
            Transport = _ownersTransport,
            Groups = [new GroupOptions { Name = "group" }],
            MemoryBytes = 64 << 20,
        });
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private MessageBudgets Owners => _ownersTransport.Budgets;

    public async ValueTask InitializeAsync()
    {
        PeeringOptions options = Options with { TimeProvider = _ownersTime };
        _host = await PeerHost.StartAsync(_owner.Handler, options, Owners);
        _heldHost = await PeerHost.StartAsync(_held, options, Owners);
    }

    public async ValueTask DisposeAsync()
    {
        _transport.Dispose();
        await _host.DisposeAsync();
        await _heldHost.DisposeAsync();
        await _owner.DisposeAsync();
        _ownersTransport.Dispose();
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Concurrent_large_writes_and_reads_succeed_within_the_budgets()
    {
        IPeer peer = Connect(_host, _transport);
        byte[] value = new byte[Large];
        new Random(7).NextBytes(value);

        await Task.WhenAll(Keys(40).Select(key => peer.SendAsync(Set(key, value), LongTimeout, Token).AsTask()));
        PeerReply[] replies = await Task.WhenAll(
            Keys(40).Select(key => peer.SendAsync(Get(key), LongTimeout, Token).AsTask()));

        foreach (PeerReply reply in replies)
        {
            using var received = new MemoryStream();
            foreach (PeerResult result in reply.Results) received.Write(result.Value.ToArray());
            received.ToArray().AsSpan().SequenceEqual(value).ShouldBeTrue();
        }

        foreach (MemoryBudget budget in new[] { Owners.RequestsReceived, _transport.Budgets.RepliesReceived })
        {
            budget.Statistics.PeakBytes.ShouldBeInRange(Large, Quarter);
        }

        (Owners.RequestsReceived.Statistics.Waited + _transport.Budgets.RepliesReceived.Statistics.Waited)
            .ShouldBeGreaterThan(0);
        await ShouldBeEmptyAsync();
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Messages_larger_than_their_budget_are_admitted_one_at_a_time()
    {
        IPeer peer = Connect(_host, _transport);
        byte[] value = new byte[3 << 20];

        await Task.WhenAll(Keys(4).Select(key => peer.SendAsync(Set(key, value), LongTimeout, Token).AsTask()));

        // The budget counts the pooled array of one message, which has the value and a few more bytes.
        Owners.RequestsReceived.Statistics.PeakBytes.ShouldBe(ByteArrays.RoundUp(value.Length + 1));
        await ShouldBeEmptyAsync();
    }

    [Fact]
    public async Task A_request_fails_as_busy_before_its_timeout_if_the_owner_has_no_budget()
    {
        using BudgetReservation all = TakeAll(Owners.RequestsReceived);
        Task<PeerReply> asked = Connect(_heldHost, _transport)
            .SendAsync(Set("k", new byte[Large]), LongTimeout, Token).AsTask();
        while (Owners.RequestsReceived.Statistics.Waiting == 0)
        {
            asked.IsCompleted.ShouldBeFalse();
            await Task.Yield();
        }

        _ownersTime.Advance(LongTimeout - TimeSpan.FromMilliseconds(100));

        PeerException fault = await GetFailureAsync(asked);
        fault.Failure.ShouldBe(PeerFailure.Busy);
        fault.Message.ShouldContain("bytes of the message budget");
        _held.Requests.ShouldBeEmpty();
        Owners.RequestsReceived.Statistics.Rejected.ShouldBe(1);
    }

    [Fact]
    public async Task Cancelling_a_reply_that_waits_for_budget_leaks_nothing_on_either_side()
    {
        await SetAsync("k");
        BudgetReservation all = TakeAll(_transport.Budgets.RepliesReceived);
        using var leaving = new CancellationTokenSource();
        Task<PeerReply> asked = Connect(_host, _transport).SendAsync(Get("k"), LongTimeout, leaving.Token).AsTask();
        await Wait.UntilAsync(() => _transport.Budgets.RepliesReceived.Statistics.Waiting > 0);

        await leaving.CancelAsync();

        await Should.ThrowAsync<OperationCanceledException>(asked);
        await Wait.UntilAsync(() => _transport.Budgets.RepliesReceived.Statistics.Waiting == 0);
        all.Dispose();
        _transport.Budgets.RepliesReceived.Statistics.ShouldBe(
            new BudgetStatistics { PeakBytes = 2 * Quarter, Waited = 1 });
        await ShouldBeEmptyAsync();
    }

    [Fact]
    public async Task A_reply_without_values_needs_no_budget()
    {
        using BudgetReservation all = TakeAll(_transport.Budgets.RepliesReceived);
        PeerItem[] items = [.. Keys(20_000).Select(key => new PeerItem(new CacheKey(key)))];
        PeerRequest delete = Set("k", []) with { Operation = PeerOperation.Delete, Items = items };

        PeerReply reply = await Connect(_host, _transport).SendAsync(delete, LongTimeout, Token);

        reply.Results.Length.ShouldBe(items.Length);
    }

    [Fact]
    public async Task A_request_releases_its_budget_when_its_handler_fails()
    {
        _held.FailsNext = true;

        (await GetFailureAsync(
            Connect(_heldHost, _transport).SendAsync(Set("k", new byte[Large]), LongTimeout, Token).AsTask()))
            .Failure.ShouldBe(PeerFailure.InvalidMessage);

        await ShouldBeEmptyAsync();
    }

    [Fact]
    public async Task A_request_that_cannot_be_decoded_releases_its_budget()
    {
        string name = new('n', 300);
        PeerRequest wrong = Set("k", new byte[Large]) with { Group = name };

        (await GetFailureAsync(Connect(_heldHost, _transport).SendAsync(wrong, LongTimeout, Token).AsTask()))
            .Failure.ShouldBe(PeerFailure.InvalidMessage);

        Owners.RequestsReceived.Statistics.PeakBytes.ShouldBeGreaterThan(Large);
        await ShouldBeEmptyAsync();
    }

    [Fact]
    public async Task An_invalidation_succeeds_when_the_regular_request_budget_is_exhausted()
    {
        using BudgetReservation taken = TakeAll(Owners.RequestsReceived);
        PeerItem[] keys = [.. Keys(3_000).Select(key => new PeerItem(new CacheKey(new byte[100])))];
        var revoke = new PeerRequest(PeerOperation.Invalidate, "group", PeerRequests.Header, keys);

        PeerReply reply = await Connect(_host, _transport).SendAsync(revoke, LongTimeout, Token);

        reply.Results.Length.ShouldBe(keys.Length);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_large_batch_of_lookups_is_answered_and_releases_its_budget()
    {
        PeerItem[] keys = [.. Enumerable.Range(0, 300).Select(_ => new PeerItem(new CacheKey(new byte[1_000])))];
        var request = new PeerRequest(PeerOperation.Get, "group", PeerRequests.Header, keys);

        PeerReply reply = await Connect(_heldHost, _transport).SendAsync(request, LongTimeout, Token);

        reply.Results.Length.ShouldBe(keys.Length);
        await ShouldBeEmptyAsync();
    }

    private static IEnumerable<string> Keys(int count) => Enumerable.Range(0, count).Select(i => $"k{i}");

    private static PeerRequest Get(string key) => new(
        PeerOperation.Get,
        "group",
        PeerRequests.Header with { IsRedirected = true },
        [new PeerItem(new CacheKey(key)), new PeerItem(new CacheKey(key + "b"))]);

    private static PeerRequest Set(string key, byte[] value) => new(
        PeerOperation.Set,
        "group",
        PeerRequests.Header with { IsRedirected = true, NotAfter = ulong.MaxValue },
        [
            new PeerItem(new CacheKey(key), value.AsMemory(0, value.Length / 2)),
            new PeerItem(new CacheKey(key + "b"), value.AsMemory(value.Length / 2)),
        ]);

    private static BudgetReservation TakeAll(MemoryBudget budget) => budget.ReserveNow(2 * Quarter).ShouldNotBeNull();

    private static IPeer Connect(PeerHost host, PeerTransport transport) =>
        ((IPeerTransport)transport).Connect(new Member("owner", $"127.0.0.1:{host.Address.Port}"));

    private static async Task<PeerException> GetFailureAsync(Task<PeerReply> asked) =>
        await Should.ThrowAsync<PeerException>(asked);

    private async Task SetAsync(string key) =>
        await Connect(_host, _transport).SendAsync(Set(key, new byte[Large]), LongTimeout, Token);

    /// <summary>Waits until the whole budget is free again at both ends.</summary>
    private async Task ShouldBeEmptyAsync()
    {
        foreach (MessageBudgets budgets in new[] { _transport.Budgets, Owners })
        {
            foreach (MemoryBudget budget in new[]
            {
                budgets.UrgentRequests, budgets.RequestsReceived, budgets.RepliesSent, budgets.RepliesReceived,
            })
            {
                Task<BudgetReservation?> all = budget.ReserveAsync(2 * Quarter, LongTimeout, Token).AsTask();
                (await all.WaitAsync(LongTimeout, Token)).ShouldNotBeNull().Dispose();
            }
        }
    }
}
