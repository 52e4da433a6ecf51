using Microsoft.Extensions.Logging;

namespace Pinyon.AspNetCore.Discovery;

/// <summary>Keeps this process's row in the member table, reads the other rows, and deletes the expired ones.</summary>
/// <param name="table">The table.</param>
/// <param name="own">This process's row.</param>
/// <param name="logger">Receives the failures.</param>
/// <param name="time">The clock. No two machines' clocks are compared.</param>
internal sealed class MemberTablePoller(IMemberTable table, MemberRow own, ILogger logger, TimeProvider time)
{
    // A process writes its row before it reads, so of two that start together, at least one sees the other.
    //
    // Like Orleans' "I am alive" column, a row's version shows that its process runs. A row expires when this process
    // has seen it unchanged for ExpiryTime. A failed poll restarts that time, because the others may have failed too.

    public const int MaxRows = 1024;

    public static readonly TimeSpan RenewalInterval = TimeSpan.FromSeconds(5);

    public static readonly TimeSpan ExpiryTime = TimeSpan.FromSeconds(15);

    /// <summary>The shortest time between polls, which limits the load that strangers can cause.</summary>
    private static readonly TimeSpan MinPollInterval = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan PollTimeout = TimeSpan.FromSeconds(5);

    private readonly TaskCompletionSource _polled = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile TaskCompletionSource _readRequested = new();
    private volatile MemberRow[] _rows = [];
    private volatile string? _failure = "It has not been read yet.";

    /// <summary>The time at which each row of the latest read was first seen with its version.</summary>
    private Dictionary<MemberRow, long> _unchangedSince = [];

    private MemberRow _own = own;
    private long _renewedAt;
    private int _failureCount;
    private bool _hasReportedOtherCluster;

    /// <summary>The unexpired rows of this cluster, including the own one, from the latest successful poll.</summary>
    public IReadOnlyList<MemberRow> Rows => _rows;

    /// <summary>One or more sentences on why the latest poll has failed, or null.</summary>
    public string? Failure => _failure;

    /// <summary>Whether no other process can have found this process's row expired since the latest poll.</summary>
    public bool IsRegistered => Failure is null && time.GetElapsedTime(Volatile.Read(ref _renewedAt)) < ExpiryTime;

    /// <summary>Completes when the first poll has succeeded or failed.</summary>
    public Task Polled => _polled.Task;

    /// <summary>Schedules an early read. Does not block.</summary>
    public void RequestRead() => _readRequested.TrySetResult();

    /// <summary>Polls until the token is cancelled, and then deletes this process's row.</summary>
    /// <param name="onRead">Receives the rows of this cluster after each successful read.</param>
    /// <param name="stopping">Must not be cancelled while the peer port is open.</param>
    public async Task RunAsync(Action<MemberRow[]> onRead, CancellationToken stopping)
    {
        while (!stopping.IsCancellationRequested)
        {
            _readRequested = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            await RunWithTimeoutAsync(token => PollAsync(onRead, token), stopping);
            _polled.TrySetResult();

            var minDelay = Task.Delay(MinPollInterval, time, stopping);
            await Task.WhenAny(Task.Delay(GetDelay(), time, stopping), Task.WhenAll(minDelay, _readRequested.Task));
        }

        if (_own.Version > 0) await RunWithTimeoutAsync(token => table.DeleteAsync(_own, token), default);
    }

    // A starting application may be about to create its database, so the first retries follow quickly.
    private TimeSpan GetDelay()
    {
        TimeSpan delay =
            _failureCount > 0 ? _failureCount * MinPollInterval : RenewalInterval - time.GetElapsedTime(_renewedAt);
        return TimeSpan.FromTicks(Math.Clamp(delay.Ticks, MinPollInterval.Ticks, RenewalInterval.Ticks));
    }

    private async Task RunWithTimeoutAsync(Func<CancellationToken, Task> work, CancellationToken stopping)
    {
        using var timeout = new CancellationTokenSource(PollTimeout, time);
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, stopping);
        try
        {
            await work(cancellation.Token);
        }
        catch (Exception exception)
        {
            if (stopping.IsCancellationRequested) return;
            string failure = timeout.IsCancellationRequested
                ? $"The database has not answered within {Quantity.FormatDuration(PollTimeout)}."
                : $"{exception.Message.TrimEnd('.')}.";
            if (failure != _failure) DiscoveryLog.TableFailed(logger, table.Name, failure);
            _failure = failure;
            _failureCount++;
            _unchangedSince = [];
        }
    }

    private async Task PollAsync(Action<MemberRow[]> onRead, CancellationToken cancellationToken)
    {
        // 1. Write this process's row, unless this is an early read.
        long startedAt = time.GetTimestamp();
        if (Failure is not null) await table.PrepareAsync(cancellationToken);
        if (Failure is not null || time.GetElapsedTime(_renewedAt) > RenewalInterval - MinPollInterval)
        {
            _own = _own with { Version = _own.Version + 1 };
            await table.WriteAsync(_own, cancellationToken);
            Volatile.Write(ref _renewedAt, startedAt);
        }

        // 2. Read all rows.
        MemberRow[] all = await table.ReadAsync(_own.Cluster, MaxRows, cancellationToken);
        ReportOtherCluster(all);
        long readAt = time.GetTimestamp();
        _unchangedSince = all.ToDictionary(row => row, row => _unchangedSince.GetValueOrDefault(row, readAt));

        // 3. Delete the expired rows of this cluster.
        List<MemberRow> rows = [];
        foreach (MemberRow row in all.Where(row => row.Cluster == _own.Cluster))
        {
            bool isExpired = time.GetElapsedTime(_unchangedSince[row], startedAt) >= ExpiryTime;
            if (!isExpired || !await table.DeleteAsync(row, cancellationToken)) rows.Add(row);
        }

        _rows = [.. rows];
        if (_failureCount > 0) DiscoveryLog.TableRecovered(logger, table.Name);
        _failureCount = 0;
        _failure = null;
        onRead(_rows);
    }

    private void ReportOtherCluster(MemberRow[] all)
    {
        if (_hasReportedOtherCluster) return;
        HashSet<string> seen = [.. _unchangedSince.Keys.Select(row => row.Id)];
        MemberRow? renewed = Array.Find(
            all, row => row.Cluster != _own.Cluster && seen.Contains(row.Id) && !_unchangedSince.ContainsKey(row));
        if (renewed is null) return;
        _hasReportedOtherCluster = true;
        DiscoveryLog.OtherCluster(logger, renewed.Cluster, _own.Cluster);
    }
}
