using Pinyon.Messages;
using Pinyon.Testing;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Procedures;

/// <summary>Tests transactions that are routed to other members, also during failures and migrations.</summary>
public sealed class ProcedureRoutingTests
{
    private const string Group = "files";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public void A_transaction_on_several_slots_runs_only_if_one_member_owns_them_all() =>
        Run(replicas: 0, async cluster =>
        {
            string[] owned = [.. KeysOf(cluster, cluster.Nodes[1]).Take(2)];
            string foreign = KeysOf(cluster, cluster.Nodes[2]).First();

            foreach (CacheGroup group in cluster.GetGroups())
            {
                await group.RunAsync($"add {owned[0]} 1; add {owned[1]} 2");
                (await group.RunAsync($"add {owned[0]} 1; add {foreign} 1")).ShouldBe("SeveralOwners");
                (await group.RunAsync($"get {owned[0]}; get {foreign}", ProcedureKind.ReadOnly))
                    .ShouldBe("SeveralOwners");
                group.TryRun($"add {owned[0]} 1; add {foreign} 1").ShouldBeNull();
            }

            (await cluster.GetGroups()[0].RunAsync($"get {owned[0]}; get {owned[1]}")).ShouldBe("3 6");
        });

    [Fact]
    public void An_owner_that_lacks_the_procedure_replies_NoSuchProcedure() => GroupCluster.Run(async cluster =>
        (await cluster.GetRemoteGroup("k").RunAsync("set k 1")).ShouldBe("NoSuchProcedure"));

    [Fact]
    public void Transactions_run_at_the_fallback_node_while_the_owner_is_down() => Run(replicas: 1, async cluster =>
    {
        VirtualNode owner = cluster.GetOwner("{t}a", Group);
        CacheGroup group = cluster.GetRemoteGroup("{t}a");
        await group.RunAsync("set {t}a 1; set {t}b 1; set {t}c 1");
        (await group.RunAsync("add {t}a 1; remove {t}b; add {t}a 1; throw {t}c")).ShouldBe("ProcedureFailed");
        owner.GetGroup(Group).TryRun("set {t}a 9").ShouldBeNull("a replica must be awaited");

        cluster.Partition(owner);

        (await group.RunAsync("get {t}a; get {t}b; get {t}c", ProcedureKind.ReadOnly)).ShouldBe("3 nil 1");
        (await group.RunAsync("set {t}b 2; remove {t}c", ProcedureKind.PlainWrite)).ShouldBe("Stored True");
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(11)); // Until then, updates are refused.
        (await group.RunAsync("add {t}a 1; add {t}b 1")).ShouldBe("4 3");
        await cluster.HealAsync();
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(5));
        owner.GetGroup(Group).TryRun("get {t}a; get {t}b; get {t}c", ProcedureKind.ReadOnly).ShouldBe("4 3 nil");
    });

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Transactions_apply_atomically_and_once_while_members_join_and_leave(int replicas) => Run(
        replicas,
        async cluster =>
        {
            CacheGroup group = cluster.GetGroups()[0];
            cluster.Delay(cluster.Nodes[1], TimeSpan.FromMilliseconds(3));
            Task changes = ChangeMembersAsync();
            int round = 1;
            for (; !changes.IsCompleted; round++)
            {
                await Task.WhenAll(Enumerable.Range(0, 24).Select(async tag =>
                {
                    string script = $"add {{{tag}}}a 1; add {{{tag}}}b -1";
                    (group.TryRun(script) ?? await group.RunAsync(script)).ShouldBe($"{round} {-round}");
                }));
                await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(20));
            }

            await changes;
            round.ShouldBeGreaterThan(5);

            async Task ChangeMembersAsync()
            {
                await cluster.StopAsync(cluster.Nodes[2]);
                await cluster.AdvanceAsync(TimeSpan.FromSeconds(1));
                Task joining = cluster.AddAsync();
                Script.Register(cluster.Nodes[^1].Node);
                await joining;
                await cluster.AdvanceAsync(TimeSpan.FromSeconds(1));
            }
        });

    [Fact]
    public void A_transaction_with_megabyte_values_is_routed_and_replicated() => Run(replicas: 1, async cluster =>
    {
        string value = new('v', 2_000_000);
        CacheGroup group = cluster.GetRemoteGroup("{t}a");

        (await group.RunAsync($"set {{t}}a {value}; set {{t}}b {value}")).ShouldBe("Stored Stored");
        await group.RunAsync("write {t}b 2000000 end");
        cluster.Kill(cluster.GetOwner("{t}a", Group));

        string result = await group.RunAsync("get {t}a; get {t}b", ProcedureKind.ReadOnly);
        result.Equals($"{value} {value}end", StringComparison.Ordinal).ShouldBeTrue();
    });

    [Fact]
    public async Task The_remaining_transactions_of_a_batch_do_not_run_once_the_reply_is_full()
    {
        await using var cluster = TestCluster.Of("a");
        Script.Register(cluster["a"]);
        CacheGroup group = cluster["a"].GetGroup(PinyonNodeOptions.DefaultGroup);
        group.TryRun("fill large 3000000");

        using PeerReply reply = await SendAsync(cluster["a"], ulong.MaxValue, "get large", "get large", "set k 1");

        reply.Results.Select(result => result.Status)
            .ShouldBe([PeerStatus.Executed, PeerStatus.Executed, PeerStatus.NotSent]);
        group.TryRun("get k").ShouldBe("nil");
    }

    [Theory]
    [InlineData("get large; set k 1", "Busy", "nil")]
    [InlineData("set k 1; fill new 200000; get new", "ResultTooLarge", "1")]
    public async Task A_transaction_that_exceeds_the_message_budget_reports_whether_it_ran(
        string script, string status, string value)
    {
        await using var cluster = new TestCluster { TransportBudgetBytes = 1 << 20 };
        PinyonNode node = cluster.Start("a", [TestCluster.MemberNamed("a")]);
        Script.Register(node);
        CacheGroup group = node.GetGroup(PinyonNodeOptions.DefaultGroup);
        group.TryRun("fill large 200000");
        using IDisposable? full = node.Budgets.RepliesSent.ReserveNow(1 << 20);

        using PeerReply reply = await SendAsync(node, ulong.MaxValue, script);

        Script.Describe(reply.Results[0]).ShouldBe(status);
        group.TryRun("get k").ShouldBe(value);
    }

    [Fact]
    public async Task A_transaction_past_its_deadline_does_not_run()
    {
        await using var cluster = TestCluster.Of("a");
        Script.Register(cluster["a"]);

        using PeerReply reply = await SendAsync(cluster["a"], notAfter: 1, "set k 1");

        reply.Results[0].Status.ShouldBe(PeerStatus.DeadlineExceeded);
        cluster["a"].GetGroup(PinyonNodeOptions.DefaultGroup).TryRun("get k").ShouldBe("nil");
    }

    private static void Run(int replicas, Func<VirtualCluster, Task> test) => VirtualCluster.Run(
        3,
        node => node.Configure(options => options.AddGroup(Group, group =>
        {
            group.ReplicaCount = replicas;
            group.UseHashTags = true;
        })),
        cluster =>
        {
            foreach (VirtualNode node in cluster.Nodes) Script.Register(node.Node);
            return test(cluster);
        });

    private static IEnumerable<string> KeysOf(VirtualCluster cluster, VirtualNode owner) =>
        Enumerable.Range(0, 1000).Select(i => $"k{i}").Where(key => cluster.GetOwner(key, Group) == owner);

    private static ValueTask<PeerReply> SendAsync(PinyonNode node, ulong notAfter, params string[] scripts)
    {
        var header = new PeerHeader(node.RingChecksum, Clock: 0, IsRedirected: false, notAfter);
        PeerItem[] items =
            [.. scripts.Select(script => Script.CreateCall(script).ToItem())];
        return node.Handler.HandleAsync(
            new PeerRequest(PeerOperation.UpdateProcedure, PinyonNodeOptions.DefaultGroup, header, items),
            Cancellation);
    }
}
