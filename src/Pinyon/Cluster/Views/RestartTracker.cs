namespace Pinyon.Views;

/// <summary>
/// Records the members that have restarted, until the membership provider lists their new processes. This class is not
/// thread-safe.
/// </summary>
internal sealed class RestartTracker
{
    private readonly Dictionary<string, (ulong ListedRunId, ulong RunId)> _restarts = new(StringComparer.Ordinal);

    /// <summary>Returns whether two records of one member describe different processes at the same address.</summary>
    public static bool IsOtherProcess(Member known, Member other) =>
        known.Address == other.Address && (known.RunId, other.RunId) is (not 0, not 0) && known.RunId != other.RunId;

    /// <summary>Records that <paramref name="process"/> has replaced the listed process with the same name.</summary>
    public void Add(MembershipSnapshot listed, Member process) =>
        _restarts[process.Name] = (GetRunId(listed, process.Name), process.RunId);

    /// <summary>
    /// Returns the member list with the run IDs of the new processes. Forgets each restart whose previous process is no
    /// longer listed.
    /// </summary>
    public MembershipSnapshot Apply(MembershipSnapshot listed)
    {
        foreach ((string name, (ulong listedRunId, _)) in _restarts)
        {
            if (GetRunId(listed, name) != listedRunId) _restarts.Remove(name);
        }

        return _restarts.Count == 0 ? listed : new MembershipSnapshot(listed.Members.Select(WithCurrentRunId));
    }

    private static ulong GetRunId(MembershipSnapshot listed, string name) =>
        listed.IndexOf(name) is >= 0 and var index ? listed.Members[index].RunId : 0;

    private Member WithCurrentRunId(Member member) =>
        _restarts.TryGetValue(member.Name, out var restart) ? member with { RunId = restart.RunId } : member;
}
