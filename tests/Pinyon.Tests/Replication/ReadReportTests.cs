using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Context;
using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Operations;
using Pinyon.Views;

namespace Pinyon.Tests.Replication;

/// <summary>The cost and the limits of reporting reads to replicas.</summary>
public sealed class ReadReportTests : IAsyncDisposable
{
    private readonly ReplicaCluster _cluster = new();

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public void Reads_of_a_key_are_reported_to_the_replica_once_a_second_and_not_forwarded() => _cluster.Run(async () =>
    {
        await _cluster.SetAsync(_cluster.Owner, "nut");

        for (int i = 0; i < 1_000; i++)
        {
            await _cluster.GetAsync(_cluster.Owner);
            await Task.Delay(TimeSpan.FromMilliseconds(10), _cluster.Time);
        }

        CountReports(_cluster.Replica).ShouldBeInRange(5, 12);
        (CountReports(_cluster.Owner) + CountReports(_cluster.Other)).ShouldBe(0);
        _cluster.Sent(_cluster.Replica).ShouldBe(1);
    });

    [Fact]
    public void An_entry_that_the_replica_lacks_is_resent_after_its_second_read() => _cluster.Run(async () =>
    {
        await _cluster.SetAsync(_cluster.Owner, "nut");
        ulong version = (await _cluster.StoredAtAsync(_cluster.Replica)).Version;
        // A removal without a time to live leaves no tombstone, like an eviction.
        await _cluster.SendAsync(_cluster.Replica, version, value: null);

        await ReadAsync();
        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBeNull();
        await ReadAsync();
        (await _cluster.TextAtAsync(_cluster.Replica)).ShouldBe("nut");

        async Task ReadAsync()
        {
            await _cluster.GetAsync(_cluster.Owner);
            await Task.Delay(TimeSpan.FromMilliseconds(1_300), _cluster.Time);
        }
    });

    [Fact]
    public void Occasional_reads_of_different_keys_share_one_report_a_second() => _cluster.Run(async () =>
    {
        foreach (CacheKey key in await SetKeysAsync(50, timeToIdle: null))
        {
            await _cluster.GetAsync(_cluster.Owner, key);
            await Task.Delay(TimeSpan.FromMilliseconds(100), _cluster.Time);
        }

        CountReports(_cluster.Replica).ShouldBeInRange(4, 5);
    });

    [Theory]
    [InlineData(100, null)]
    [InlineData(1, 2)]
    public void Many_reads_or_a_postponed_expiration_are_reported_at_the_next_tick(int count, int? idleSeconds) =>
        _cluster.Run(async () =>
        {
            CacheKey[] keys = await SetKeysAsync(count, idleSeconds * TimeSpan.FromSeconds(1));
            await Task.Delay(TimeSpan.FromMilliseconds(550), _cluster.Time);

            foreach (CacheKey key in keys) await _cluster.GetAsync(_cluster.Owner, key);
            await Task.Delay(TimeSpan.FromMilliseconds(110), _cluster.Time);

            CountReports(_cluster.Replica).ShouldBe(1);
        });

    [Fact]
    public void A_report_that_has_waited_does_not_extend_the_time_to_idle() => _cluster.Run(async () =>
    {
        // A store logs reads from the first tick after its first write.
        await _cluster.SetAsync(_cluster.Owner, "nut");
        await Task.Delay(TimeSpan.FromMilliseconds(150), _cluster.Time);
        CacheKey[] keys = await SetKeysAsync(1, TimeSpan.FromSeconds(3));
        await _cluster.GetAsync(_cluster.Owner, keys[0]);

        await Task.Delay(TimeSpan.FromMilliseconds(3_200), _cluster.Time);

        CountReports(_cluster.Replica).ShouldBe(1);
        (await _cluster.TextAtAsync(_cluster.Replica, keys[0])).ShouldBeNull();
    });

    [Fact]
    public void The_report_backlog_for_an_unresponsive_replica_is_bounded() => _cluster.Run(async () =>
    {
        PinyonNode owner = _cluster[_cluster.Owner];
        using var meter = new NodeMeter(null, owner.Self.Name, _cluster.Time);
        var node = new NodeContext(_cluster.Time, meter, NullLogger.Instance);
        var sender = new ReadReportSender(PinyonNodeOptions.DefaultGroup, PeerOperation.Touch, node);
        _cluster.Set(_cluster.Replica, InProcessLinkState.Silent);

        for (int i = 0; i < 20_000; i++) sender.Add(owner.View.FindLink(_cluster.Replica)!, new PeerItem(_cluster.Key));
        sender.Flush(owner.RingChecksum);

        sender.IsBackedUp.ShouldBeTrue();
        await Task.Delay(TimeSpan.FromSeconds(4), _cluster.Time);
        sender.IsBackedUp.ShouldBeFalse();
    });

    // The keys have the same owner and replica as the cluster's key.
    private async Task<CacheKey[]> SetKeysAsync(int count, TimeSpan? timeToIdle)
    {
        CacheKey[] keys = [.. Enumerable.Range(0, count).Select(number => new CacheKey($"{{pine}}{number}"))];
        var value = new CacheValue("nut"u8.ToArray()) { TimeToIdle = timeToIdle };
        foreach (CacheKey key in keys)
        {
            await _cluster.On(_cluster.Owner).SetAsync(key, value, TestContext.Current.CancellationToken);
        }

        return keys;
    }

    private int CountReports(string to) =>
        _cluster.Transport.GetRequestCount(TestCluster.MemberNamed(to), PeerOperation.ReportReads);
}
