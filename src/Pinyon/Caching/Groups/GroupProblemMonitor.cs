using Pinyon.Diagnostics;

namespace Pinyon.Groups;

/// <summary>
/// Reports in the log and in the health check that the members' groups differ, or that this node stores too many.
/// </summary>
/// <remarks>The methods run under the lock of the <see cref="GroupRegistry"/>, so the log is written later.</remarks>
internal sealed class GroupProblemMonitor(NodeContext node)
{
    /// <summary>
    /// How long members may have different settings without a warning, in milliseconds. A reload or a deployment
    /// reaches them one at a time.
    /// </summary>
    private const long RollingChangeTime = 180_000;

    private volatile string[] _problems = [];
    private string[] _warnings = [];
    private long? _differentSince;
    private long? _limitExceededAt;

    /// <summary>Describes a difference between the members' groups that needs attention, or is null.</summary>
    public string? Problem => _problems.FirstOrDefault();

    /// <summary>Records that a group was refused because of <see cref="GroupRegistry.MaxUndeclaredGroups"/>.</summary>
    public void OnLimitExceeded() => _limitExceededAt = node.Time.Now;

    /// <summary>Updates <see cref="Problem"/>, and logs the changes.</summary>
    /// <param name="conflicts">The reasons for which declared groups are disabled.</param>
    /// <param name="differences">The descriptions of differing settings, which are expected for a while.</param>
    /// <param name="now">The current monotonic time, in milliseconds.</param>
    public void Update(IEnumerable<string> conflicts, string[] differences, long now)
    {
        _differentSince = differences is [] ? null : _differentSince ?? now;
        List<string> problems = [.. conflicts, .. differences];
        if (now - _limitExceededAt < GroupRegistry.RetentionTime)
        {
            problems.Add("This node rejects requests for new groups, because it stores "
                + $"{GroupRegistry.MaxUndeclaredGroups} groups that only other members declare. Declare some of them "
                + "on this node, or use fewer groups.");
        }

        string[] expected = now - _differentSince < RollingChangeTime ? differences : [];
        foreach (string difference in expected.Except(_problems, StringComparer.Ordinal))
        {
            node.Tasks.Defer(() => NodeLog.GroupChanging(node.Logger, difference));
        }

        string[] warnings = [.. problems.Except(expected, StringComparer.Ordinal)];
        foreach (string problem in warnings.Except(_warnings, StringComparer.Ordinal))
        {
            node.Tasks.Defer(() => NodeLog.GroupsDiffer(node.Logger, problem));
        }

        if (problems.Count == 0 && _problems.Length > 0) node.Tasks.Defer(() => NodeLog.GroupsAgree(node.Logger));
        _problems = [.. problems];
        _warnings = warnings;
    }
}
