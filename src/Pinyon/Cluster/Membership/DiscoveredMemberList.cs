using Microsoft.Extensions.Logging;

namespace Pinyon.Membership;

/// <summary>
/// Maintains the member list for a provider that is based on service discovery, such as etcd. A member that
/// disappears from service discovery is removed only after it fails a direct probe.
/// </summary>
/// <remarks>
/// Disappearing from service discovery is weak evidence of a failure: a stalled etcd leader has been seen to expire
/// five of six healthy members at once. So a member that disappears without announcing its leave becomes suspect, and
/// is probed. It retains its slots for as long as it replies. The more members are suspect, the likelier the cause is
/// an overload that probes would add to, so the longer they get to register again before they are probed.
/// </remarks>
/// <param name="self">This node, which is a member even if service discovery does not list it.</param>
/// <param name="probe">Checks whether members that disappeared from service discovery are still alive.</param>
/// <param name="probeInterval">The time between two probes of such a member.</param>
/// <param name="time">The time provider for the delays between probes.</param>
/// <param name="logger">Receives unexpected failures of the probing.</param>
internal sealed class DiscoveredMemberList(
    Member self, IMemberProbe probe, TimeSpan probeInterval, TimeProvider time, ILogger logger)
    : IMembershipProvider, IDisposable
{
    /// <summary>The number of suspects above which each further one delays all probes by one interval.</summary>
    private const int MaxPromptSuspects = 2;

    private const int MaxSkippedProbes = 12;

    private readonly Dictionary<string, Member> _members = new(StringComparer.Ordinal) { [self.Name] = self };
    private readonly MutableMembership _published = new([self]);
    private readonly BackgroundTasks _tasks = new(logger);
    private readonly OrderedLock _lock = new(LockRank.Service);
    private bool _isSeparated;

    /// <inheritdoc/>
    public MembershipSnapshot Current => _published.Current;

    /// <inheritdoc/>
    public IAsyncEnumerable<MembershipSnapshot> WatchAsync(CancellationToken cancellationToken) =>
        _published.WatchAsync(cancellationToken);

    /// <summary>
    /// Applies a complete member list from service discovery. Known members that are missing from
    /// <paramref name="listed"/> become suspect and are probed.
    /// </summary>
    public void Replace(IEnumerable<Member> listed)
    {
        Dictionary<string, Member> byName = [];
        foreach (Member member in listed) byName[member.Name] = member;

        List<Member> dropped = [];
        using (_lock.Enter())
        {
            foreach (string name in _members.Keys.Union(byName.Keys).Where(name => name != self.Name).ToList())
            {
                if (byName.TryGetValue(name, out Member? member))
                {
                    _members[name] = member;
                }
                else if (_members[name] is { State: MemberState.Alive } known)
                {
                    _members[name] = known with { State = MemberState.Suspect };
                    dropped.Add(_members[name]);
                }
                else if (!_members[name].IsLive)
                {
                    _members.Remove(name);
                }
            }

            Publish();
        }

        foreach (Member member in dropped) _tasks.Observe(MonitorSuspectAsync(member));
    }

    /// <summary>
    /// Removes this node from the member list, so that it is assigned no slots. Does nothing if this node is the only
    /// member.
    /// </summary>
    public void Leave()
    {
        using (_lock.Enter())
        {
            if (_members.Count > 1 && _members.Remove(self.Name)) Publish();
        }
    }

    /// <summary>Sets whether the published list contains only this node, as during a name conflict.</summary>
    public void SetSeparated(bool isSeparated)
    {
        using (_lock.Enter())
        {
            _isSeparated = isSeparated;
            Publish();
        }
    }

    /// <summary>Stops probing suspect members.</summary>
    public void Dispose() => _tasks.Dispose();

    /// <summary>
    /// Probes a suspect member periodically until service discovery lists it again. Removes the member if a probe gets
    /// no reply.
    /// </summary>
    private async Task MonitorSuspectAsync(Member suspect)
    {
        for (int skipped = 0; IsCurrent(suspect); skipped++)
        {
            if (skipped >= CountProbesToSkip())
            {
                if (await IsAliveAsync(suspect)) skipped = 0;
                else if (skipped >= CountProbesToSkip()) break; // More members may have become suspect meanwhile.
            }

            await Task.Delay(probeInterval, time, _tasks.Stopping);
        }

        using (_lock.Enter())
        {
            if (!IsCurrent(suspect)) return;
            _members.Remove(suspect.Name);
            Publish();
        }
    }

    private int CountProbesToSkip()
    {
        int suspects = Current.Members.Count(static member => member.State is MemberState.Suspect);
        return Math.Min(suspects - MaxPromptSuspects, MaxSkippedProbes);
    }

    private async Task<bool> IsAliveAsync(Member suspect)
    {
        try
        {
            return await probe.ProbeAsync(suspect.Address, _tasks.Stopping) is { } found
                && found.Name == suspect.Name
                && (suspect.RunId == 0 || found.RunId == suspect.RunId);
        }
        catch (Exception)
        {
            return true; // Assume that the member is alive: the probe was cancelled or failed on this node.
        }
    }

    private bool IsCurrent(Member member)
    {
        using (_lock.Enter()) return ReferenceEquals(_members.GetValueOrDefault(member.Name), member);
    }

    private void Publish()
    {
        // Keep the previous snapshot if no members remain, because a snapshot cannot be empty. No members remain when
        // this node and all others have left.
        if (_members.Count == 0) return;
        MembershipSnapshot snapshot = _isSeparated ? new([self]) : new(_members.Values);
        if (!snapshot.Members.SequenceEqual(Current.Members)) _published.Set(snapshot);
    }
}
