using System.Collections.Immutable;
using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Configuration;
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
    /// <summary>
    /// How long the file must be unchanged before its contents take effect. This is two polling intervals minus a
    /// tolerance for early timers, so three consecutive reads must agree.
    /// </summary>
    private static readonly TimeSpan SettleTime = TimeSpan.FromMilliseconds(1_900);

    private readonly string _path;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly MutableMembership _membership;
    private readonly FileReloader<Contents> _file;
    private readonly long _startedAt;
    private readonly bool _isStarted;

    /// <summary>How long the file had been unchanged when this provider was created.</summary>
    private readonly TimeSpan _ageAtStart;
    private Parsed<byte[]> _lastRead;
    private volatile string _lastErrors = "";
    private volatile bool _hasSettled;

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
        _logger = new NonThrowingLogger(logger);
        _membership = new MutableMembership(members);
        _file = new([path], Read, _ => ParseLastRead(), NullLogger.Instance, time)
        {
            OnUnusable = error => new Contents(Snapshot: null, $"names {path}, which cannot be read: {error}"),
            OnPolled = OnPolled,
        };

        // Take the file's age after its contents, so that contents from before a later write never count as old.
        _startedAt = time.GetTimestamp();
        TimeSpan age = time.GetUtcNow().UtcDateTime - File.GetLastWriteTimeUtc(path);
        _ageAtStart = TimeSpan.FromTicks(Math.Max(age.Ticks, 0));
        ApplyIfSettled(_file.Current);
        Volatile.Write(ref _isStarted, true);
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
    public void Dispose() => _file.Dispose();

    // An error stands in for the contents of an unreadable file, so that it too must settle before it is reported.
    private byte[] Read(string path)
    {
        _lastRead = SmallFile.Read(path);
        return _lastRead.IsValid ? _lastRead.Value : Encoding.UTF8.GetBytes(_lastRead.Errors[0]);
    }

    private Contents ParseLastRead()
    {
        Parsed<ImmutableArray<Member>> members = MemberFile.Parse(_lastRead, _path);
        return new Contents(members.IsValid ? new(members.Value) : null, string.Join("; ", members.Errors));
    }

    private void OnPolled(Contents contents)
    {
        // On a busy machine, the constructor can still be running at the first poll.
        if (Volatile.Read(in _isStarted)) ApplyIfSettled(contents);
    }

    private void ApplyIfSettled(Contents contents)
    {
        TimeSpan unchangedTime = _file.ChangedAt is { } changedAt
            ? _time.GetElapsedTime(changedAt)
            : _ageAtStart + _time.GetElapsedTime(_startedAt);
        if (unchangedTime < SettleTime) return;

        if (contents.Errors is not "" && contents.Errors != _lastErrors)
        {
            LogInvalidFile(_logger, "--members-file", contents.Errors);
        }

        _lastErrors = contents.Errors;
        if (contents.Snapshot is not { } snapshot) return;
        if (!snapshot.Members.SequenceEqual(Current.Members))
        {
            _membership.Set(snapshot);
            LogMembers(_logger, _path, snapshot.Members.Length);
        }

        _hasSettled = true;
    }

    [LoggerMessage(20, LogLevel.Information, "Read {Path} (members: {Count}).")]
    private static partial void LogMembers(ILogger logger, string path, int count);

    [LoggerMessage(21, LogLevel.Warning,
        "Cannot use the member file: {Flag} {Errors}. The member list is unchanged until the file is fixed.")]
    private static partial void LogInvalidFile(ILogger logger, string flag, string errors);

    /// <summary>The members that the file lists, or null and the errors that make the file unusable.</summary>
    private sealed record Contents(MembershipSnapshot? Snapshot, string Errors);
}
