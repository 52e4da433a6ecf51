using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Membership.Polling;

namespace Pinyon.Tests.Membership;

/// <summary>
/// Runs the membership conformance tests with a DNS name that is resolved every five seconds, and members that identify
/// themselves when probed.
/// </summary>
public sealed class DnsMembershipTests : MembershipTests, IMemberIntroducer, IAsyncDisposable
{
    /// <summary>The address of a process that started before this one.</summary>
    private const string Older = "10.0.0.99";

    /// <summary>The run ID of the processes that started after this one.</summary>
    private const ulong LaterRunId = ulong.MaxValue;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    private readonly FakeTimeProvider _time = new();
    private readonly Dictionary<string, string> _living = [];
    private readonly DnsMembership _source;
    private string[]? _answer = ["10.0.0.1"];
    private string _zone = "";
    private HostPort[]? _knownAddresses = [];
    private int _asked;
    private bool _isBroken;

    public DnsMembershipTests()
    {
        _living["10.0.0.1"] = "a";
        _living["10.0.0.2"] = "b";
        _source = Start(ResolveAsync);
    }

    private string Members => string.Join(' ', _source.Current.Members.Select(member =>
        member.State is MemberState.Suspect ? $"{member}?" : $"{member}"));

    ValueTask<IntroductionReply?> IMemberIntroducer.IntroduceAsync(
        Member self, HostPort address, CancellationToken cancellationToken)
    {
        _asked++;
        if (_isBroken) throw new InvalidOperationException("A probe of the application's own.");
        if (!_living.TryGetValue(address.Host, out string? name)) return default;
        var member = new Member(name, $"{address}") { RunId = address.Host == Older ? 1 : LaterRunId, Zone = _zone };
        return new(new IntroductionReply(member, _knownAddresses));
    }

    [Fact]
    public void A_new_address_becomes_a_member_under_the_name_it_reports()
    {
        Answer("10.0.0.1", "10.0.0.2");

        Members.ShouldBe("a=10.0.0.1:7946 b=10.0.0.2:7946");
        int asked = _asked;
        Answer("10.0.0.2", "10.0.0.1");
        _asked.ShouldBe(asked, "they are known");
    }

    [Fact]
    public void A_member_missing_from_DNS_is_suspect_until_it_stops_answering_and_is_removed()
    {
        Answer("10.0.0.1", "10.0.0.2");

        Answer("10.0.0.1");
        Members.ShouldBe("a=10.0.0.1:7946 b=10.0.0.2:7946?");
        _living.Remove("10.0.0.2");
        Answer("10.0.0.1");

        Members.ShouldBe("a=10.0.0.1:7946");
    }

    [Fact]
    public void A_member_missing_from_one_DNS_answer_recovers_with_the_next()
    {
        Answer("10.0.0.1", "10.0.0.2");

        Answer("10.0.0.1");
        Answer("10.0.0.1", "10.0.0.2");

        Members.ShouldBe("a=10.0.0.1:7946 b=10.0.0.2:7946");
    }

    [Fact]
    public void A_member_that_appears_at_a_new_address_is_updated()
    {
        Answer("10.0.0.1", "10.0.0.2");

        _living.Remove("10.0.0.2");
        _living["10.0.0.3"] = "b";
        Answer("10.0.0.1", "10.0.0.3");

        Members.ShouldBe("a=10.0.0.1:7946 b=10.0.0.3:7946");
    }

    [Fact]
    public void A_member_moves_to_its_new_address_even_if_DNS_still_lists_the_dead_one()
    {
        _living["10.0.0.9"] = "b";
        Answer("10.0.0.1", "10.0.0.8", "10.0.0.9");

        _living.Remove("10.0.0.9");
        _living["10.0.0.8"] = "b";
        Answer("10.0.0.1", "10.0.0.8", "10.0.0.9");

        Members.ShouldBe("a=10.0.0.1:7946 b=10.0.0.8:7946");
    }

    [Fact]
    public void A_member_with_two_addresses_does_not_switch_after_a_lost_probe()
    {
        _living["10.0.0.8"] = _living["10.0.0.9"] = "b";
        Answer("10.0.0.1", "10.0.0.8", "10.0.0.9");

        _living.Remove("10.0.0.9");
        for (int i = 0; i < 12; i++) Answer("10.0.0.1", "10.0.0.8", "10.0.0.9");

        Members.ShouldBe("a=10.0.0.1:7946 b=10.0.0.9:7946");
    }

    [Fact]
    public void A_member_moves_at_once_when_another_member_takes_its_old_address()
    {
        _living["10.0.0.9"] = "b";
        Answer("10.0.0.1", "10.0.0.9");

        (_living["10.0.0.8"], _living["10.0.0.9"]) = ("b", "c");
        Answer("10.0.0.1", "10.0.0.8", "10.0.0.9");

        Members.ShouldBe("a=10.0.0.1:7946 b=10.0.0.8:7946 c=10.0.0.9:7946");
    }

    [Fact]
    public void An_address_reused_by_another_member_is_detected_within_a_minute()
    {
        Answer("10.0.0.1", "10.0.0.2");

        _living["10.0.0.2"] = "c";
        for (int i = 0; i < 12; i++) Answer("10.0.0.1", "10.0.0.2");

        Members.ShouldBe("a=10.0.0.1:7946 c=10.0.0.2:7946");
    }

    [Fact]
    public void An_address_that_returns_to_DNS_is_assigned_to_its_new_member_at_once()
    {
        Answer("10.0.0.1", "10.0.0.2");

        _living["10.0.0.2"] = "c";
        Answer("10.0.0.1");
        Answer("10.0.0.1", "10.0.0.2");

        Members.ShouldBe("a=10.0.0.1:7946 c=10.0.0.2:7946");
    }

    [Fact]
    public void A_probe_that_throws_changes_nothing_and_is_retried()
    {
        _isBroken = true;
        Answer("10.0.0.1", "10.0.0.2");
        Members.ShouldBe("a=10.0.0.1:7946");

        _isBroken = false;
        Answer("10.0.0.1", "10.0.0.2");

        Members.ShouldBe("a=10.0.0.1:7946 b=10.0.0.2:7946");
    }

    [Fact]
    public async Task A_join_waits_for_another_starting_member_only_until_the_member_answers()
    {
        _answer = ["10.0.0.1", "10.0.0.2"];
        _living.Remove("10.0.0.2");
        await using DnsMembership source = Start(ResolveAsync);
        Task join = source.JoinAsync(TestContext.Current.CancellationToken);
        join.IsCompleted.ShouldBeFalse();

        _living["10.0.0.2"] = "b";
        _time.Advance(TimeSpan.FromMilliseconds(250));

        await join;
        source.Current.Members.Select(member => member.Name).ShouldBe(["a", "b"]);
    }

    [Fact]
    public async Task A_node_that_introduces_itself_becomes_a_member_within_250_ms()
    {
        Introduce("b", "10.0.0.2").ShouldContain(new HostPort("10.0.0.2", 7946), "the next node learns of it at once");
        Members.ShouldBe("a=10.0.0.1:7946", "it has just resolved the name");
        _time.Advance(TimeSpan.FromMilliseconds(250));

        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(30));
        await _source.WatchAsync(limit.Token).FirstAsync(snapshot => snapshot.Members.Length == 2, limit.Token);
    }

    [Fact]
    public void A_node_that_dies_before_it_appears_in_DNS_is_removed()
    {
        Introduce("b", "10.0.0.2");
        Answer(null);
        Answer("10.0.0.1");
        Members.ShouldBe("a=10.0.0.1:7946 b=10.0.0.2:7946?");

        _living.Remove("10.0.0.2");
        Answer("10.0.0.1");

        Members.ShouldBe("a=10.0.0.1:7946");
    }

    [Fact]
    public void A_node_missing_from_DNS_but_known_to_a_peer_becomes_a_member()
    {
        _living["10.0.0.3"] = "c";
        _knownAddresses = [new HostPort("10.0.0.3", 7946), new HostPort("10.0.0.4", 7946)];

        Answer("10.0.0.1", "10.0.0.2");

        Members.ShouldBe("a=10.0.0.1:7946 b=10.0.0.2:7946 c=10.0.0.3:7946?");
    }

    [Fact]
    public void A_node_missing_from_DNS_that_ignores_introductions_is_not_a_member()
    {
        _knownAddresses = null;

        Introduce("b", "10.0.0.2");
        Answer("10.0.0.1");

        Members.ShouldBe("a=10.0.0.1:7946");
    }

    [Fact]
    public void A_node_missing_from_DNS_cannot_displace_a_running_member_of_the_same_name()
    {
        Introduce("b", "10.0.0.2");
        Answer("10.0.0.1");
        _living["10.0.0.3"] = "b";

        Introduce("b", "10.0.0.3", runId: 2);
        Answer("10.0.0.1");

        Members.ShouldBe("a=10.0.0.1:7946 b=10.0.0.2:7946?");
    }

    [Fact]
    public void The_local_node_keeps_introducing_itself_while_it_is_missing_from_DNS()
    {
        Answer("10.0.0.2");
        int asked = _asked;

        Answer("10.0.0.2");

        _asked.ShouldBe(asked + 1);
    }

    [Fact]
    public void Addresses_from_a_flood_of_introductions_are_capped_and_then_forgotten()
    {
        for (int i = 0; i < 1000; i++) Introduce($"n{i}", $"10.1.{i / 250}.{i % 250}");
        Introduce("a", "10.0.0.1").Count.ShouldBe(AddressTable.MaxUnlistedAddresses + 1);
        int asked = _asked;

        Answer("10.0.0.1");

        (_asked - asked).ShouldBe(AddressTable.MaxUnlistedAddresses);
        Introduce("a", "10.0.0.1").ShouldBe([new HostPort("10.0.0.1", 7946)]);
    }

    [Fact]
    public void The_problem_report_names_a_failed_lookup_or_an_unresponsive_address()
    {
        Answer(null);
        _source.Problem.ShouldNotBeNull().ShouldContain("The DNS name cache cannot be resolved");

        Answer("10.0.0.1", "10.0.0.7");
        _source.Problem.ShouldNotBeNull().ShouldContain("such as 10.0.0.7:7946");

        Answer("10.0.0.1", "::1");
        _source.Problem.ShouldBeNull();
    }

    [Fact]
    public void A_member_that_restarts_in_another_zone_is_probed_once_more()
    {
        Answer("10.0.0.1", "10.0.0.2");
        int asked = _asked;
        _zone = "east";

        Introduce("b", "10.0.0.2");
        Introduce("b", "10.0.0.2", runId: 2);
        Answer("10.0.0.1", "10.0.0.2");
        Answer("10.0.0.1", "10.0.0.2");

        _source.Current.Members[1].Zone.ShouldBe("east");
        _asked.ShouldBe(asked + 1);
    }

    [Fact]
    public async Task A_failed_first_lookup_ends_the_join_at_once_and_delays_founding_until_one_succeeds()
    {
        _answer = null;
        await using DnsMembership source = Start(ResolveAsync);

        await source.JoinAsync(Cancellation);
        source.FoundingObstacle.ShouldNotBeNull().HasTimeout.ShouldBeTrue();

        Answer("10.0.0.1");
        source.FoundingObstacle.ShouldBeNull();
    }

    [Fact]
    public async Task A_join_is_rejected_if_an_older_node_has_the_same_name()
    {
        (_answer, _living[Older]) = (["10.0.0.1", Older], "a");
        await using DnsMembership source = Start(ResolveAsync);

        var fault = await Should.ThrowAsync<NameConflictException>(() => source.JoinAsync());

        fault.ConflictingMember.Address.Host.ShouldBe(Older);
    }

    [Theory]
    [InlineData(Older, true)]
    [InlineData("10.0.0.3", false)]
    public void The_older_node_wins_a_name_conflict_that_is_found_after_the_join(string address, bool separates)
    {
        _living[address] = "a";

        Answer("10.0.0.1", "10.0.0.2", address);

        _source.Current.Members.Length.ShouldBe(separates ? 1 : 2);
        (_source.Problem?.Contains("has separated from the cluster") ?? false).ShouldBe(separates);

        _living.Remove(address);
        Answer("10.0.0.1", "10.0.0.2");

        _source.Current.Members.Length.ShouldBe(2);
        _source.Problem.ShouldBeNull();
    }

    [Fact]
    public void A_name_shared_by_two_other_nodes_resolves_to_the_older_node()
    {
        _living[Older] = _living["10.0.1.1"] = "c";

        Answer("10.0.0.1", Older, "10.0.1.1");

        _source.Current.Members[1].Address.Host.ShouldBe(Older);
    }

    [Fact]
    public void A_custom_weight_for_the_local_member_is_rejected() =>
        Should.Throw<ArgumentException>(() => Start(ResolveAsync, weight: 2)).Message.ShouldContain("weight");

    public ValueTask DisposeAsync() => _source.DisposeAsync();

    protected override Task<IMembershipProvider> StartAsync(params Member[] members)
    {
        Live(members);
        return Task.FromResult<IMembershipProvider>(_source);
    }

    protected override Task<bool> TryChangeAsync(IMembershipProvider source, params Member[] members)
    {
        Live(members);
        return Task.FromResult(true);
    }

    protected override IMembershipProvider StartUnanswered() =>
        Start(() => new TaskCompletionSource<IPAddress[]>().Task);

    protected override Task<bool> TryFailAsync(IMembershipProvider source)
    {
        Answer(null);
        Answer("10.0.0.1");
        return Task.FromResult(true);
    }

    protected override void Pass(TimeSpan time) => _time.Advance(time);

    private DnsMembership Start(Func<Task<IPAddress[]>> resolve, int weight = 1)
    {
        var self = new Member("a", "10.0.0.1:7946", weight);
        var source = new DnsMembership(self, new HostPort("cache", 7946), this, null, _time, (_, _) => resolve());
        _ = source.JoinAsync(Cancellation);
        return source;
    }

    private IReadOnlyList<HostPort> Introduce(string name, string host, ulong runId = LaterRunId) =>
        _source.OnIntroduction(new Member(name, $"{host}:7946") { RunId = runId });

    /// <summary>
    /// Stops and starts members, each at its own address, and makes DNS return the addresses of the live ones.
    /// </summary>
    private void Live(Member[] members)
    {
        _living.Clear();
        foreach (Member member in members) _living[$"10.0.0.{member.Name[0] - 'a' + 1}"] = member.Name;
        Answer([.. _living.Keys]);
    }

    /// <summary>Sets the next DNS response and advances the time by five seconds.</summary>
    private void Answer(params string[]? addresses)
    {
        _answer = addresses;
        _time.Advance(Interval);
    }

    private Task<IPAddress[]> ResolveAsync() => _answer is null
        ? Task.FromException<IPAddress[]>(new SocketException((int)SocketError.HostNotFound))
        : Task.FromResult(_answer.Select(IPAddress.Parse).ToArray());
}
