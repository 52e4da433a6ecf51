using Pinyon.Testing;

namespace Pinyon.Resp.Tests.Execution;

/// <summary>Tests commands that are too long for a shared thread. Node 0 owns their keys.</summary>
public sealed class LongCommandTests
{
    private const int Members = 20_000;
    private const string TookTooLong = "did not finish within the request timeout, and changed nothing";

    private readonly HeldScheduler _workers = new();
    private string _set = "";

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_long_read_delays_only_the_writers_of_its_own_keys(int node) => Run(async cluster =>
    {
        using TestClient reader = cluster.Connect(node), writer = cluster.Connect(node), other = cluster.Connect(node);
        reader.Send("SINTERCARD", 2, _set, _set);
        (await reader.IsSilentAsync(TimeSpan.FromMilliseconds(10))).ShouldBeTrue();
        writer.Send("SADD", _set, "new");

        // These keys cover all stripes of both nodes, and most of their transactions have two owners.
        for (int i = 0; i < 300; i++)
        {
            (await other.PipelineAsync("MULTI", $"DECR a{i}", $"INCR b{i}", "EXEC"))[^1].ShouldBe("[:-1, :1]");
        }

        (await other.CallAsync("SCARD", _set)).ShouldBe($":{Members}");
        _workers.Release();
        (await reader.ReadAsync()).ShouldBe($":{Members}");
        (await writer.ReadAsync()).ShouldBe(":1");
    });

    [Theory]
    [InlineData(0, "SINTERCARD 2 {0} {0}")]
    [InlineData(1, "SINTERCARD 2 {0} {0}")]
    [InlineData(0, "SUNIONSTORE {1} {0}")]
    [InlineData(1, "SUNIONSTORE {1} {0}")]
    [InlineData(1, "MULTI;SET {1} 1;SINTERCARD 2 {0} {0};EXEC")]
    [InlineData(1, "MULTI;SET {1} 1;SET {2} 1;SINTERCARD 2 {0} {0};EXEC")]
    [InlineData(1, "EVAL redis.call('SET',KEYS[1],1);return(redis.call('SINTERCARD',2,KEYS[2],KEYS[2])) 2 {1} {0}")]
    public void A_command_that_reaches_its_deadline_changes_nothing(int node, string commands) => Run(async cluster =>
    {
        using TestClient client = cluster.Connect(node);
        string[] written = [cluster.KeyOwnedBy(0), cluster.KeyOwnedBy(1)];
        string filled = string.Format(null, commands, _set, written[0], written[1]);
        bool isScript = filled.StartsWith("EVAL", StringComparison.Ordinal);
        Task<string[]> replies = client.PipelineAsync(isScript ? [filled] : filled.Split(';'));

        await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(2_950));
        _workers.Release();

        (await replies)[^1].ShouldContain(TookTooLong);
        (await client.CallAsync("EXISTS", written[0], written[1])).ShouldBe(":0");
    });

    [Fact]
    public void A_long_command_on_copies_of_several_owners_runs_on_a_local_worker() => Run(async cluster =>
    {
        using TestClient client = cluster.Connect(1);
        string small = cluster.KeyOwnedBy(1);
        await client.CallAsync("SADD", small, "other");
        _workers.Release();
        var ownWorkers = new HeldScheduler();
        cluster.Virtual.Nodes[1].Node.Api.Workers.Scheduler = ownWorkers;

        client.Send("SDIFFSTORE", small, _set, small);
        (await client.IsSilentAsync(TimeSpan.FromMilliseconds(10))).ShouldBeTrue();
        ownWorkers.Release();

        (await client.ReadAsync()).ShouldBe($":{Members}");
    });

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [Trait("Tier", "integration")]
    public void A_long_read_ends_with_its_client_but_the_clients_writes_still_run(int node) => Run(async cluster =>
    {
        using TestClient client = cluster.Connect(node), other = cluster.Connect(0);
        client.SendRaw([.. TestClient.Encode("SINTERCARD", 2, _set, _set), .. TestClient.Encode("SADD", _set, "new")]);
        client.Transport.EndClient(isGone: false);

        await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(600));
        _workers.Release();

        (await client.ReadAsync()).ShouldContain("The client closed its side of the connection");
        (await client.ReadAsync()).ShouldBe(":1");
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void Readers_see_all_or_none_of_a_long_write() => Run(async cluster =>
    {
        using TestClient writer = cluster.Connect(1), reader = cluster.Connect(0);
        string[] keys = [cluster.KeyOwnedBy(0, "first"), cluster.KeyOwnedBy(0, "second")];
        Task<string[]> replies =
            writer.PipelineAsync("MULTI", $"SET {keys[0]} 1", $"SUNIONSTORE {keys[1]} {_set}", "EXEC");
        await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(10));

        reader.Send("EXISTS", keys[0], keys[1]);
        (await reader.IsSilentAsync(TimeSpan.FromMilliseconds(10))).ShouldBeTrue();
        _workers.Release();

        (await reader.ReadAsync()).ShouldBe(":2");
        (await replies)[^1].ShouldBe($"[OK, :{Members}]");
    });

    [Fact]
    public void A_command_with_many_keys_needs_a_worker_even_if_they_are_missing() => Run(async cluster =>
    {
        using TestClient client = cluster.Connect(0);
        client.Send(["SINTERCARD", Members, .. Enumerable.Repeat(cluster.KeyOwnedBy(0, "missing"), Members)]);

        (await client.IsSilentAsync(TimeSpan.FromMilliseconds(10))).ShouldBeTrue();
        _workers.Release();
        (await client.ReadAsync()).ShouldBe(":0");
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void A_reply_that_repeats_a_large_member_needs_a_worker() => Run(async cluster =>
    {
        using TestClient client = cluster.Connect(0);
        string key = cluster.KeyOwnedBy(0, "one");
        await client.CallAsync("SADD", key, new string('x', 20_000));
        client.Send("SRANDMEMBER", key, -200);

        (await client.IsSilentAsync(TimeSpan.FromMilliseconds(10))).ShouldBeTrue();
        _workers.Release();
        (await client.ReadAsync()).ShouldStartWith("[");
    });

    [Fact]
    public void A_scan_that_waits_for_a_worker_ends_at_its_deadline() => Run(async cluster =>
    {
        using TestClient client = cluster.Connect(0);
        client.Send("SCAN", 0, "COUNT", 1_000);

        await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(2_950));
        _workers.Release();

        (await client.ReadAsync()).ShouldStartWith("-");
    });

    [Fact]
    public void A_key_does_not_expire_while_a_long_read_waits_for_a_worker() => Run(async cluster =>
    {
        using TestClient reader = cluster.Connect(0), other = cluster.Connect(0);
        await other.CallAsync("PEXPIRE", _set, 100);
        reader.Send("SINTERCARD", 2, _set, _set);

        await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(2));
        (await other.CallAsync("EXISTS", _set)).ShouldBe(":0");
        _workers.Release();

        (await reader.ReadAsync()).ShouldBe($":{Members}");
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void A_long_read_whose_key_migrates_meanwhile_is_repeated_at_the_new_owner() => Run(async cluster =>
    {
        using TestClient reader = cluster.Connect(1);
        reader.Send("SINTERCARD", 2, _set, _set);
        await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(10));

        VirtualNode owner = cluster.Virtual.Nodes[0];
        Task leave = owner.Node.LeaveAsync();
        await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(1));
        _workers.Release();

        (await reader.ReadAsync()).ShouldBe($":{Members}");
        await leave;
    });

    private void Run(Func<RespCluster, Task> test) => RespCluster.Run(2, async cluster =>
    {
        _set = cluster.KeyOwnedBy(0, "set");
        using TestClient client = cluster.Connect(0);
        await client.CallAsync(["SADD", _set, .. Enumerable.Range(0, Members).Cast<object>()]);
        cluster.Virtual.Nodes[0].Node.Api.Workers.Scheduler = _workers;
        await test(cluster);
    });

    /// <summary>Holds tasks until it is released, and then runs them on the test's thread.</summary>
    private sealed class HeldScheduler : TaskScheduler
    {
        private readonly List<Task> _held = [];
        private bool _isReleased;

        public void Release()
        {
            _isReleased = true;
            _held.ForEach(QueueTask);
        }

        protected override void QueueTask(Task task)
        {
            if (_isReleased) SynchronizationContext.Current!.Post(_ => TryExecuteTask(task), state: null);
            else _held.Add(task);
        }

        protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

        protected override IEnumerable<Task> GetScheduledTasks() => _held;
    }
}
