using System.Collections.Immutable;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Membership;

/// <summary>
/// A membership provider that reads the member list from a file, and reloads the file every second. If the file is
/// unreadable or invalid, the current members are retained.
/// </summary>
/// <remarks>
/// <para>
/// Polling the whole file is simpler than detecting changes: change notifications are not sent for mounted files, and a
/// replaced file can keep its timestamp.
/// </para>
/// <para>
/// A file that is rewritten in place is briefly incomplete, and a partial member list is still valid, so the missing
/// members would lose their slots. New contents therefore take effect only after they have been unchanged for two
/// seconds. For the same reason, a starting node founds no cluster from a file that is younger than that.
/// </para>
/// </remarks>
internal sealed partial class FileMembership : IMembershipProvider, IDiscovery, IDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long the file must be unchanged before its contents take effect. This is two polling intervals minus a
    /// tolerance for early timers, so three consecutive reads must agree.
    /// </summary>
    private static readonly TimeSpan SettleTime = (2 * Interval) - TimeSpan.FromMilliseconds(100);

    private readonly string _path;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly MutableMembership _membership;
    private readonly ITimer _timer;
    private Parsed<byte[]>? _lastContent;
    private long _unchangedSince;

    /// <summary>How long the file had been unchanged when this provider was created, until it changes.</summary>
    private TimeSpan _ageAtStart;
    private volatile string _lastErrors = "";
    private volatile bool _hasSettled;
    private bool _isPolling;

    /// <summary>Creates the provider and starts polling the file.</summary>
    /// <param name="path">The path of the member file.</param>
    /// <param name="members">The initial members, as read from the file at startup.</param>
    /// <param name="time">The clock for the polling timer.</param>
    /// <param name="logger">
    /// Receives one message for each change of the member list, and one for each new error.
    /// </param>
    public FileMembership(string path, ImmutableArray<Member> members, TimeProvider time, ILogger logger)
    {
        _path = path;
        _time = time;
        _logger = logger;
        _membership = new MutableMembership(members);
        _lastContent = SmallFile.Read(path);
        _unchangedSince = time.GetTimestamp();
        TimeSpan age = time.GetUtcNow().UtcDateTime - File.GetLastWriteTimeUtc(path);
        _ageAtStart = TimeSpan.FromTicks(Math.Max(age.Ticks, 0));
        Poll();
        _timer = time.CreateTimer(static file => ((FileMembership)file!).Poll(), this, Interval, Interval);
    }

    /// <inheritdoc/>
    public MembershipSnapshot Current => _membership.Current;

    /// <summary>Why the changed file cannot be used, for health reports, or null if it is in use.</summary>
    public string? Problem => _lastErrors is { Length: > 0 } errors
        ? $"The member list is unchanged, because --members-file {errors}."
        : null;

    string? IDiscovery.Problem => null;

    FoundingObstacle? IDiscovery.FoundingObstacle => _hasSettled
        ? null
        : new("the file of --members-file has just changed", "The file must be unchanged for two seconds.");

    /// <inheritdoc/>
    public IAsyncEnumerable<MembershipSnapshot> WatchAsync(CancellationToken cancellationToken) =>
        _membership.WatchAsync(cancellationToken);

    /// <summary>Stops polling the member file.</summary>
    public void Dispose() => _timer.Dispose();

    private void Poll()
    {
        if (Interlocked.Exchange(ref _isPolling, true)) return; // The previous poll is still running.
        try
        {
            Parsed<byte[]> content = SmallFile.Read(_path);
            if (!HasSettled(content)) return;
            Parsed<ImmutableArray<Member>> members = MemberFile.Parse(content, _path);
            if (ReportErrors(members.Errors)) Publish(members.Value);
            _hasSettled |= members.Errors.IsEmpty;
        }
        catch (Exception exception)
        {
            // Log the exception instead of throwing it. This method runs in a timer callback, where an unhandled
            // exception would terminate the process.
            TryLogException(exception);
        }
        finally
        {
            Volatile.Write(ref _isPolling, false);
        }
    }

    /// <summary>
    /// Returns true if the file's contents, or the error from reading it, have been unchanged for at least
    /// <see cref="SettleTime"/>.
    /// </summary>
    private bool HasSettled(Parsed<byte[]> content)
    {
        if (_lastContent is { } last && IsSame(content, last))
        {
            return _ageAtStart + _time.GetElapsedTime(_unchangedSince) >= SettleTime;
        }

        _lastContent = content;
        _ageAtStart = TimeSpan.Zero;
        _unchangedSince = _time.GetTimestamp();
        return false;
    }

    private static bool IsSame(Parsed<byte[]> one, Parsed<byte[]> other) =>
        one.Errors.SequenceEqual(other.Errors) && one.Value.AsSpan().SequenceEqual(other.Value);

    /// <summary>Logs the file's validation errors, unless they are the same as at the previous poll.</summary>
    /// <returns>True if there are no errors, so that the file can be used.</returns>
    private bool ReportErrors(ImmutableArray<string> problems)
    {
        string errors = string.Join("; ", problems);
        if (errors != _lastErrors && errors.Length > 0)
        {
            LogInvalidFile(_logger, "--members-file", errors);
        }

        _lastErrors = errors;
        return errors.Length == 0;
    }

    private void TryLogException(Exception exception)
    {
        try
        {
            LogFailed(_logger, _path, exception);
        }
        catch (Exception)
        {
            // Ignore the exception. The logger itself threw it, so there is nowhere to report it.
        }
    }

    private void Publish(ImmutableArray<Member> members)
    {
        var snapshot = new MembershipSnapshot(members);
        if (snapshot.Members.SequenceEqual(Current.Members)) return;
        _membership.Set(snapshot);
        LogMembers(_logger, _path, members.Length);
    }

    [LoggerMessage(20, LogLevel.Information, "Read {Path} (members: {Count}).")]
    private static partial void LogMembers(ILogger logger, string path, int count);

    [LoggerMessage(21, LogLevel.Warning,
        "Cannot use the member file: {Flag} {Errors}. The member list is unchanged until the file is fixed.")]
    private static partial void LogInvalidFile(ILogger logger, string flag, string errors);

    [LoggerMessage(22, LogLevel.Error, "Failed to read the member file {Path}. Retrying in one second.")]
    private static partial void LogFailed(ILogger logger, string path, Exception exception);
}
