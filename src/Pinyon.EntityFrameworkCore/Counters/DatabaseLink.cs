using System.Data.Common;
using Pinyon.AspNetCore.Hybrid;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>Records whether a database answers its readings and the application. This class is thread-safe.</summary>
internal sealed class DatabaseLink
{
    private static int _outageCount;

    private readonly OrderedLock _lock = new();

    /// <summary>
    /// Whether any database of this process is in an outage, which an answer to any command would end.
    /// </summary>
    public static bool IsAnyInOutage => Volatile.Read(ref _outageCount) > 0;

    public LinkStatus Status { get; private set; }

    /// <summary>The reason why the database's entries have short lives, or null if its readings succeed.</summary>
    public DependencyNotice? Problem { get; private set; }

    /// <summary>Returns whether an error shows that the server, or the one behind a pooler, does not answer.</summary>
    /// <remarks>
    /// The two classes of codes stand for a failed connection, and for a server that starts or stops. PgBouncer uses
    /// the first class for its own refusals too, which differ only in their text.
    /// </remarks>
    public static bool IsSilence(Exception error) =>
        error is DbException { SqlState: null, IsTransient: true }
            or DbException { SqlState: ['0', '8', ..] or ['5', '7', 'P', ..] }
        && !error.Message.Contains("no more connections allowed", StringComparison.Ordinal)
        && !error.Message.Contains("authentication failed", StringComparison.Ordinal);

    public void OnReading() => Become(LinkStatus.Reading, problem: null);

    public void OnRefusal(DependencyNotice problem) => Become(LinkStatus.Refused, problem);

    /// <summary>Records that a reading has got no answer, but that the application can use another host.</summary>
    public void OnFailover() => Become(LinkStatus.Refused, problem: null);

    /// <summary>Records that a reading has got no answer.</summary>
    public void OnSilence()
    {
        using (_lock.Enter())
        {
            if (Status is not LinkStatus.OnlyApplication) Become(LinkStatus.Outage, problem: null);
        }
    }

    /// <summary>Records that a command of the application has got an answer.</summary>
    public void OnAnswer()
    {
        using (_lock.Enter())
        {
            if (Status is not LinkStatus.Outage) return;
            Become(LinkStatus.OnlyApplication, ShortLifeNotices.Unreadable("no answer"));
        }
    }

    /// <summary>Records that the readings have paused, so that the end of an outage would go unnoticed.</summary>
    public void OnIdle()
    {
        using (_lock.Enter())
        {
            if (Status is LinkStatus.Outage) Become(LinkStatus.Reading, problem: null);
        }
    }

    private void Become(LinkStatus status, DependencyNotice? problem)
    {
        using (_lock.Enter())
        {
            if (status is LinkStatus.Outage) Interlocked.Increment(ref _outageCount);
            if (Status is LinkStatus.Outage) Interlocked.Decrement(ref _outageCount);
            Status = status;
            Problem = problem;
        }
    }
}

internal enum LinkStatus
{
    /// <summary>The latest reading has succeeded, or the next one may.</summary>
    Reading,

    /// <summary>The server has answered the latest reading with an error, cannot account, or was replaced.</summary>
    Refused,

    /// <summary>The server answers neither readings nor the application, so old entries are still served.</summary>
    Outage,

    /// <summary>The server has answered the application since the readings stopped getting answers.</summary>
    OnlyApplication,
}
