using System.Diagnostics.CodeAnalysis;
using Pinyon.Views;

namespace Pinyon.Reports;

/// <summary>Remembers the address of one other member's cluster-mode port, which it reads from its report.</summary>
internal sealed class ClusterPortLookup(MemberLink link, ReportCollector reports, TimeProvider time)
{
    /// <summary>How long an answer is used, unless the member restarts.</summary>
    public static readonly TimeSpan Lifetime = TimeSpan.FromMinutes(1);

    /// <summary>The delay before a member is asked again if it did not answer, or has not opened its port.</summary>
    public static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private readonly OrderedLock _lock = new();
    private volatile Answer? _answer;
    private Task _request = Task.CompletedTask;

    /// <summary>The address, or null if it is unknown or the member has no open cluster-mode port.</summary>
    public HostPort? Address => Current?.Address;

    private Answer? Current => _answer is { } answer && answer.RunId == link.RunId ? answer : null;

    /// <summary>Asks the member if its last answer is too old. Concurrent callers share the request.</summary>
    [SuppressMessage("Usage", "MA0100", Justification = OrderedLock.TaskOutlivesLock)]
    public Task UpdateAsync()
    {
        bool isFresh = Current is { } answer && time.GetElapsedTime(answer.ReceivedAt) < answer.ValidFor;
        if (isFresh) return Task.CompletedTask;
        using (_lock.Enter())
        {
            if (_request.IsCompleted) _request = AskAsync();
            return _request;
        }
    }

    private async Task AskAsync()
    {
        await IoThread.LeaveAsync(); // Let the caller release the lock.
        ulong runId = link.RunId;
        MemberReport? report = await reports.RequestAsync(link.Member);
        (HostPort? address, TimeSpan validFor) = Interpret(report);
        _answer = new Answer(address, runId, time.GetTimestamp(), validFor);
    }

    private (HostPort? Address, TimeSpan ValidFor) Interpret(MemberReport? report)
    {
        if (report is null) return (Address, RetryDelay);
        if (!HostPort.TryParse(report.RespClusterAddress, out HostPort address)) return (null, Lifetime);
        if (!report.IsRespClusterPortOpen) return (null, RetryDelay);
        return (address, Lifetime);
    }

    private sealed record Answer(HostPort? Address, ulong RunId, long ReceivedAt, TimeSpan ValidFor);
}
