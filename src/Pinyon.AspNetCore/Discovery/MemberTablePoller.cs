using System.Data.Common;
using Microsoft.Extensions.Logging;
using Pinyon.Diagnostics;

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
    // has seen it unchanged for ExpiryTime. A failed poll restarts that time, because the others may have failed too. A
    // refused connection does not end a row sooner, because a firewall can refuse too.

    /// <summary>The most rows that one poll reads, so that a flooded table cannot exhaust the memory.</summary>
    public const int MaxRows = 1024;

    public static readonly TimeSpan RenewalInterval = TimeSpan.FromSeconds(5);

    public static readonly TimeSpan ExpiryTime = TimeSpan.FromSeconds(15);

    /// <summary>The shortest time between polls, which limits the load that unknown certificates can cause.</summary>
    private static readonly TimeSpan MinPollInterval = TimeSpan.FromSeconds(1);

    public static readonly TimeSpan PollTimeout = TimeSpan.FromSeconds(5);

    private readonly TaskCompletionSource _polled = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile TaskCompletionSource _readRequested = new();
    private volatile MemberRow[] _rows = [];
    private volatile bool _isTruncated;
    private volatile string? _failure = "It has not been read yet.";

    /// <summary>The time at which each row of the latest read was first seen with its version.</summary>
    private Dictionary<MemberRow, long> _unchangedSince = [];

    private MemberRow _own = own;
    private long _renewedAt;
    private int _failureCount;
    private string? _lastWarning;

    /// <summary>Until this deadline or the first successful poll, the application may be creating its tables.</summary>
    private Deadline? _startup;

    private bool _hasReportedOtherCluster;

    /// <summary>Returns the fingerprint of this process's certificate, which a rotation replaces.</summary>
    /// <remarks>
    /// After the rotation of a secret or certificate, the new fingerprint reaches the row within five seconds. If this
    /// node alone cannot use the database and its row expires, the others drop it until it can write its row again.
    /// </remarks>
    public Func<string?> GetFingerprint { get; init; } = static () => null;

    /// <summary>The unexpired rows of this cluster, including the own one, from the latest successful poll.</summary>
    public IReadOnlyList<MemberRow> Rows => _rows;

    /// <summary>
    /// One or more sentences on why this process's row may have expired, or null. A poll can also hang, or be frozen.
    /// </summary>
    public string? Failure =>
        _failure ?? (time.GetElapsedTime(Volatile.Read(ref _renewedAt)) < ExpiryTime ? null : TimeoutFailure);

    /// <summary>Whether <see cref="Rows"/> may lack some rows of this cluster.</summary>
    public bool IsTruncated => _isTruncated;

    public bool IsRegistered => Failure is null;

    private static string TimeoutFailure => $"The database has not answered within {PollTimeout.TotalSeconds} s.";

    /// <summary>Completes when the first poll has succeeded or failed.</summary>
    public Task Polled => _polled.Task;

    /// <summary>Schedules an early read. Does not block.</summary>
    public void RequestRead() => _readRequested.TrySetResult();

    /// <summary>Polls until the token is cancelled, and then deletes this process's row.</summary>
    /// <param name="onRead">Receives the rows of this cluster after each successful read.</param>
    /// <param name="stopping">Must not be cancelled while the peer port is open.</param>
    public async Task RunAsync(Action<MemberRow[]> onRead, CancellationToken stopping)
    {
        await Task.Yield(); // A driver or an interceptor can block.
        _startup = Deadline.After(StartupTolerance.Duration, time);
        try
        {
            while (true)
            {
                _readRequested = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                await RunWithTimeoutAsync(token => PollAsync(onRead, token), stopping);
                _polled.TrySetResult();

                TimeSpan delay = GetDelay();
                await Task.Delay(MinPollInterval, time, stopping);
                await _readRequested.Task.CompletesWithinAsync(delay - MinPollInterval, time, stopping);
            }
        }
        catch (OperationCanceledException) when (IsRegistered)
        {
            await RunWithTimeoutAsync(token => table.DeleteAsync(_own, token), default);
        }
        catch (OperationCanceledException)
        {
            // The database has just failed, so leave the row to expire.
        }
    }

    // EF Core wraps a transient error in a general one. A message may end with SQL for the reader to copy.
    private static string Describe(Exception exception)
    {
        string message = exception.InnerException is DbException { IsTransient: true } cause
            ? cause.Message
            : exception.Message;
        return message is [.., '.' or ';'] ? message : $"{message}.";
    }

    // A starting application may be about to create its database, so the first retries follow quickly.
    private TimeSpan GetDelay()
    {
        TimeSpan delay = _failureCount > 0
            ? _failureCount * MinPollInterval
            : _rows.Select(row => ExpiryTime - time.GetElapsedTime(_unchangedSince[row]))
                .Append(RenewalInterval - time.GetElapsedTime(_renewedAt))
                .Min();
        return TimeSpan.FromTicks(Math.Clamp(delay.Ticks, MinPollInterval.Ticks, RenewalInterval.Ticks));
    }

    private async Task RunWithTimeoutAsync(Func<CancellationToken, Task> work, CancellationToken stopping)
    {
        using var timeout = new CancellationTokenSource(PollTimeout, time);
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, stopping);
        try
        {
            // Npgsql needs half a minute to give up on a frozen server.
            Task running = work(cancellation.Token);
            if (!await running.CompletesWithinAsync(PollTimeout, time, default)) Report(TimeoutFailure);
            await running;
        }
        catch (Exception exception)
        {
            if (stopping.IsCancellationRequested) return;
            Report(timeout.IsCancellationRequested ? TimeoutFailure : Describe(exception));
            _failureCount++;
            _unchangedSince = [];
        }
    }

    private void Report(string failure)
    {
        if (_startup?.Remaining > TimeSpan.Zero)
        {
            if (failure != _failure) DiscoveryLog.TableAwaited(logger, table.Name, failure);
        }
        else if (failure != _lastWarning)
        {
            DiscoveryLog.TableFailed(logger, table.Name, failure);
            _lastWarning = failure;
        }

        _failure = failure;
        _polled.TrySetResult();
    }

    private async Task PollAsync(Action<MemberRow[]> onRead, CancellationToken cancellationToken)
    {
        // 1. Write this process's row, unless this is an early read.
        long startedAt = time.GetTimestamp();
        if (_failure is not null) await table.PrepareAsync(cancellationToken);
        if (_failure is not null || time.GetElapsedTime(_renewedAt) > RenewalInterval - MinPollInterval)
        {
            _own = _own with { Version = _own.Version + 1, Fingerprint = GetFingerprint() };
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
            bool isDeleted = isExpired && await table.DeleteAsync(row, cancellationToken);
            if (isDeleted) DiscoveryLog.RowExpired(logger, row.Name, row.Address);
            else rows.Add(row);
        }

        _isTruncated = all.Count(row => row.Cluster == _own.Cluster) == MaxRows;
        _rows = [.. rows];
        if (_failureCount > 0) DiscoveryLog.TableRecovered(logger, table.Name);
        _failureCount = 0;
        _failure = null;
        _lastWarning = null;
        _startup = null;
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
