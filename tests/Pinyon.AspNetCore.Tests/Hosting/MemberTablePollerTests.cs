using Pinyon.AspNetCore.Discovery;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests the timing of the member table in virtual time. The EF Core tests use real databases.</summary>
public sealed class MemberTablePollerTests : IMemberTable
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);
    private static readonly MemberRow Own = new("own", "shop", "a", "10.0.0.1:7946", "AA", Version: 0);
    private static readonly MemberRow Other = new("other", "shop", "b", "10.0.0.2:7946", "BB", Version: 1);

    private readonly ManualTimeProvider _time = new();
    private readonly Dictionary<string, MemberRow> _rows = new() { [Other.Id] = Other };
    private readonly List<string> _statements = [];
    private readonly FakeLogCollector _log = new();
    private Func<CancellationToken, Task> _fault = _ => Task.CompletedTask;

    string IMemberTable.Name => "members";

    [Fact]
    public void A_process_writes_before_it_reads_and_sends_24_statements_a_minute() => Run(async _ =>
    {
        _rows.Remove(Other.Id);
        await PassAsync(59);

        _statements.ShouldBe(Enumerable.Repeat<string[]>(["write", "read"], 12).SelectMany(poll => poll));
    });

    [Fact]
    public void A_row_is_deleted_after_15_seconds_without_a_change() => Run(async poller =>
    {
        await PassAsync(12);
        _rows[Other.Id] = Other with { Version = 2 };
        await PassAsync(17);
        poller.Rows.Count.ShouldBe(2);

        await PassAsync(3);

        _rows.Keys.ShouldBe([Own.Id]);
        poller.Rows.ShouldHaveSingleItem();
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_failed_poll_keeps_the_rows_and_restarts_their_expiry(bool hangs) => Run(async poller =>
    {
        await PassAsync(12);
        _fault = token => hangs ? Task.Delay(Hour, _time, token) : throw new IOException("Refused");
        await PassAsync(60);
        (poller.IsRegistered, poller.Rows.Count).ShouldBe((false, 2));
        _log.Lines.ShouldHaveSingleItem().ShouldEndWith(hangs ? "has not answered within 5 s." : "Refused.");

        _fault = _ => Task.CompletedTask;
        while (!poller.IsRegistered) await PassAsync(0.1);

        await PassAsync(14);
        poller.Rows.Count.ShouldBe(2);
        await PassAsync(3);
        poller.Rows.ShouldHaveSingleItem();
    });

    [Theory]
    [InlineData(10, 0)]
    [InlineData(60, 1)]
    public void A_table_that_is_missing_at_the_start_causes_a_warning_only_after_15_seconds(int seconds, int warnings)
    {
        _rows.Clear();
        _fault = _ => throw new IOException("The database does not exist yet.");
        Run(async poller =>
        {
            await PassAsync(10);
            _log.ShouldHaveNoWarnings();
            _log.Texts.ShouldHaveSingleItem().ShouldEndWith("The database does not exist yet.");

            await PassAsync(seconds - 10);
            _fault = _ => Task.CompletedTask;
            while (!poller.IsRegistered) await PassAsync(0.1);

            _log.Events.Count(name => name is "122 TableFailed").ShouldBe(warnings);
        });
    }

    [Fact]
    public void A_flood_of_unknown_certificates_causes_one_read_a_second() => Run(async poller =>
    {
        for (int i = 0; i < 950; i++)
        {
            poller.RequestRead();
            await PassAsync(0.01);
        }

        _statements.Count(statement => statement is "read").ShouldBe(10);
        _statements.Count(statement => statement is "write").ShouldBe(3);
    });

    [Fact]
    public void The_rows_of_another_cluster_are_left_alone_and_cause_one_warning_if_they_change() => Run(async poller =>
    {
        _rows[Other.Id] = Other with { Id = "foreign", Cluster = "admin" };
        await PassAsync(60);
        _log.Lines.ShouldBeEmpty();

        for (int version = 2; version < 5; version++)
        {
            _rows[Other.Id] = _rows[Other.Id] with { Version = version };
            await PassAsync(5);
        }

        _log.Lines.ShouldHaveSingleItem().ShouldStartWith("Warning: The cluster admin uses this database too");
        (_rows.Count, poller.Rows.Count).ShouldBe((2, 1));
    });

    DatabaseLocation? IMemberTable.Locate() => null;

    Task IMemberTable.PrepareAsync(CancellationToken cancellationToken) => _fault(cancellationToken);

    async Task IMemberTable.WriteAsync(MemberRow row, CancellationToken cancellationToken)
    {
        await _fault(cancellationToken);
        _statements.Add("write");
        _rows[row.Id] = row;
    }

    async Task<MemberRow[]> IMemberTable.ReadAsync(string cluster, int limit, CancellationToken cancellationToken)
    {
        await _fault(cancellationToken);
        await PassAsync(0.01);
        _statements.Add("read");
        return [.. _rows.Values];
    }

    Task<bool> IMemberTable.DeleteAsync(MemberRow row, CancellationToken cancellationToken) =>
        Task.FromResult(_rows.GetValueOrDefault(row.Id) == row && _rows.Remove(row.Id));

    public void Dispose()
    {
    }

    private Task PassAsync(double seconds) => Task.Delay(TimeSpan.FromSeconds(seconds), _time);

    // Also checks that the row is deleted at the end.
    private void Run(Func<MemberTablePoller, Task> test) => VirtualTimeContext.Run(_time, Hour, async () =>
    {
        using var stopping = new CancellationTokenSource();
        var poller = new MemberTablePoller(this, Own, new FakeLogger(_log), _time);
        Task polling = poller.RunAsync(_ => { }, stopping.Token);
        await test(poller);
        await PassAsync(0.1);
        stopping.Cancel();
        await polling;
        _rows.ShouldNotContainKey(Own.Id);
    });
}
