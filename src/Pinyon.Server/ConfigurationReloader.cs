using System.Security.Cryptography;
using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Configuration;
using Pinyon.Server.Configuration;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server;

/// <summary>
/// Reads the configuration again when one of its files changes, or on request. Adds the new groups, applies changed
/// origins and lifetimes, and reports the other changes, which need a restart.
/// </summary>
/// <remarks>
/// The whole configuration is validated as at startup, and an invalid one changes nothing. The files that it names are
/// then watched too, because the mistake may be there, such as a token that does not exist yet. All work happens in the
/// timer of one <see cref="FileReloader{T}"/>, whose calls do not overlap.
/// <para>
/// The same timer reloads the secrets of the origins. A changed secret may be meant for a changed origin, so it is used
/// only while the configuration's files are those that are in effect, and still name the origin.
/// </para>
/// </remarks>
internal sealed partial class ConfigurationReloader(
    ServerOptions running,
    ServerGroups groups,
    PinyonNode node,
    ILogger<ConfigurationReloader> logger,
    TimeProvider time) : IHostedService, IDisposable
{
    /// <summary>The options of each group as they were last declared, with the changes that need a restart.</summary>
    private readonly Dictionary<string, GroupOptions> _declared =
        groups.All.ToDictionary(group => group.Name, StringComparer.Ordinal);

    /// <summary>The <see cref="GetFingerprint"/> of each path that the configuration named at its last read.</summary>
    private readonly Dictionary<string, string> _namedPaths = new(StringComparer.Ordinal);

    /// <summary>The files of each configuration that has been in effect. Only their changes count.</summary>
    private readonly HashSet<string> _usedFiles = [.. running.Files];

    /// <summary>The files that a configuration can have. A reload can add <c>appsettings.json</c>.</summary>
    private readonly string[] _paths =
        [.. running.Files.Union([Path.Combine(running.Input.Directory, SettingSources.DefaultFile)])];

    private FileReloader<ConfigurationReloader>? _files;
    private volatile string? _pendingRestart;
    private volatile string? _problem;
    private byte[][] _settledFingerprints = [];
    private string[] _appliedFingerprints = [];
    private IReadOnlyList<ConfiguredGroup> _appliedGroups = running.Groups;
    private bool _isRequested;
    private bool _haveFilesChanged;

    /// <summary>Why the configuration cannot be used, for health reports, or null.</summary>
    public string? Problem => _problem;

    /// <summary>Names the changes that take effect only after a restart, for health reports, or is null.</summary>
    public string? PendingRestart => _pendingRestart;

    /// <summary>Reloads the configuration within a second, even if its files are unchanged.</summary>
    public void Request() => Volatile.Write(ref _isRequested, true);

    public Task StartAsync(CancellationToken cancellationToken)
    {
        // The first read counts as a change too, because the files may have changed while the node was starting.
        _files = new([.. _paths], ReadFile, MarkChanged, NullLogger.Instance, time)
        {
            OnPolled = _ => Poll(),
        };
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken)
    {
        Dispose();
        return Task.CompletedTask;
    }

    public void Dispose() => _files?.Dispose();

    // An unreadable file counts as changed. The configuration's reader then reports the reason.
    private byte[] ReadFile(string path) =>
        _usedFiles.Contains(path) ? Encoding.UTF8.GetBytes(GetFingerprint(path)) : [];

    // The error for a directory differs from the one for a missing path.
    private static string GetFingerprint(string path)
    {
        Parsed<byte[]> file = SmallFile.Read(path);
        return file.IsValid ? Convert.ToHexString(SHA256.HashData(file.Value)) : file.Errors[0];
    }

    private ConfigurationReloader MarkChanged(byte[][] fingerprints)
    {
        _settledFingerprints = fingerprints;
        _haveFilesChanged = _usedFiles.Count > 0;
        return this;
    }

    private bool AreFilesSettled() =>
        _paths.Zip(_settledFingerprints).All(file => ReadFile(file.First).AsSpan().SequenceEqual(file.Second));

    private string[] GetFingerprints() => [.. _paths.Where(_usedFiles.Contains).Select(GetFingerprint)];

    private bool AreFilesApplied() => GetFingerprints().SequenceEqual(_appliedFingerprints);

    private void Poll()
    {
        try
        {
            bool isRequested = Interlocked.Exchange(ref _isRequested, false);
            bool mayBeFixed = _problem is not null && _namedPaths.Any(each => GetFingerprint(each.Key) != each.Value);
            if (isRequested || ((_haveFilesChanged || mayBeFixed) && AreFilesSettled())) Reload(isRequested);
            groups.ReturnSurplusDescriptors();
            foreach (ConfiguredGroup group in _appliedGroups.Where(group => group.HasOrigin))
            {
                groups.ReloadSecrets(group.Options.Name, AreFilesApplied);
            }

            // A replaced connection file can name another database.
            foreach (GroupOptions group in _declared.Values.Where(groups.UpdateOriginVersion))
            {
                node.Api.Groups.Declare(group);
            }
        }
        catch (Exception exception)
        {
            // Catch every exception, because an unhandled exception in a timer callback terminates the process.
            Report(ExceptionText.GetMessage(exception), isRequested: false);
            _haveFilesChanged = true; // The cause is not in the files, so it may pass by itself.
        }
    }

    private void Reload(bool isRequested)
    {
        _namedPaths.Clear();
        string[] fingerprints = GetFingerprints();
        ConfigurationResult result = ServerOptionsReader.ReadAgain(
            running.Input with { OnPathNamed = path => _namedPaths.TryAdd(path, GetFingerprint(path)) });

        // A change during the read can have combined an old origin with a new secret, so the next poll reads again.
        if (!fingerprints.SequenceEqual(GetFingerprints()))
        {
            if (isRequested) Request();
            _haveFilesChanged = true;
            return;
        }

        // This read may have seen a change that the poll has not accepted yet, and whose undoing the poll would miss.
        _haveFilesChanged = !AreFilesSettled();
        if (result.Options is not { } next)
        {
            Report(string.Join(' ', result.Errors), isRequested);
            return;
        }

        int count = _declared.Keys.Union(next.Node.Groups.Select(group => group.Name), StringComparer.Ordinal).Count();
        if (count > running.Node.MemoryPlan.MaxGroups)
        {
            Report($"{count} groups do not fit beside the entries. Restart the node to add them.", isRequested);
            return;
        }

        if (next.Groups.Sum(group => group.MinOpenFiles) > running.OriginDescriptors)
        {
            Report("The origins need more file descriptors than clients leave. Restart the node.", isRequested);
            return;
        }

        List<string> applied = [];
        List<string> pending = [.. FindOtherChanges(next)];
        foreach (GroupOptions group in next.Node.Groups) Apply(next, group.Clone(), applied, pending);
        _appliedFingerprints = fingerprints;
        _appliedGroups = next.Groups;

        // An added file counts as changed, so its secrets wait for another reload, which records its fingerprint.
        _usedFiles.UnionWith(next.Files);

        bool isNews = applied.Count > 0 || isRequested || _problem is not null;
        _problem = null;
        if (isNews) LogReloaded(logger, string.Join(", ", applied.DefaultIfEmpty("no group has changed")));
        string? restart =
            pending is [] ? null : $"These changes of the configuration need a restart: {string.Join("; ", pending)}.";
        bool isNewRestart = Interlocked.Exchange(ref _pendingRestart, restart) != restart;
        if (restart is not null && (isNewRestart || isRequested)) LogNeedsRestart(logger, restart);
    }

    private IEnumerable<string> FindOtherChanges(ServerOptions next)
    {
        IEnumerable<string> removedGroups = _declared.Keys
            .Except(next.Node.Groups.Select(group => group.Name), StringComparer.Ordinal)
            .Select(name => $"the removal of group {name}");
        return running.SettingTexts.Where(each => next.SettingTexts[each.Key] != each.Value)
            .Select(each => each.Key)
            .Concat(removedGroups);
    }

    private void Apply(ServerOptions next, GroupOptions group, List<string> applied, List<string> pending)
    {
        GroupOptions? before = _declared.GetValueOrDefault(group.Name);
        ConfiguredGroup? configured = next.Groups.FirstOrDefault(each => each.Options.Name == group.Name);
        bool isChanged = configured is not null && groups.Update(configured, group);
        string[] unapplied = node.Api.Groups.Declare(group);
        if (!node.Api.Groups.IsDeclared(group.Name))
        {
            pending.Add($"the new group {group.Name}, which is in use with another {string.Join(" and ", unapplied)}");
            return;
        }

        // A group that would gain or lose its origin stays entirely as it is.
        if (before is null || before.HasLoader == group.HasLoader) _declared[group.Name] = group;
        if (before is null) applied.Add($"added group {group.Name}");
        else if (isChanged && before.HasLoader == group.HasLoader) applied.Add($"updated group {group.Name}");
        if (unapplied.Length > 0) pending.Add($"{string.Join(", ", unapplied)} of group {group.Name}");
    }

    private void Report(string errors, bool isRequested)
    {
        string problem = "The changed configuration cannot be used, so the previous one stays in effect, with the "
            + $"previous secrets of its origins. {errors}";
        if (isRequested || problem != _problem) LogInvalid(logger, problem);
        _problem = problem;
    }

    [LoggerMessage(40, LogLevel.Information, "Reloaded the configuration: {Changes}.")]
    private static partial void LogReloaded(ILogger logger, string changes);

    [LoggerMessage(41, LogLevel.Warning, "{Problem}")]
    private static partial void LogNeedsRestart(ILogger logger, string problem);

    [LoggerMessage(42, LogLevel.Warning, "{Problem}")]
    private static partial void LogInvalid(ILogger logger, string problem);
}
