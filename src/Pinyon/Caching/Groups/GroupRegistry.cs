using System.Collections.Frozen;
using System.Collections.Immutable;
using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Placement;
using Pinyon.Replication;
using Pinyon.Views;

namespace Pinyon.Groups;

/// <summary>
/// Holds the groups that this node stores: those that its configuration declares, and those that only other members
/// declare. Announces them to other members, and adapts them to the announcements that it receives.
/// </summary>
internal sealed class GroupRegistry : IGroupExchange, IAsyncDisposable
{
    // Every slot owner stores its share of every group, so members may declare different groups:
    //
    //   A declares the group g                    B does not declare g
    //   announcement: g and its options ────────► records the definition
    //   request for g ──────────────────────────► creates storage for g, and serves the request
    //                                             migrates and replicates g like any other group
    //   restarts without g ─────────────────────► drops g a minute later, unless another member declares it
    //
    // A group that a client has declared is dropped only when it is empty too, because clients may scale to zero.
    // Each server applies its own defaults to the options that the client has not set.
    //
    // Members may also have different options for one group. Most options affect only the member that has them. Two
    // concern other members as well. Owners must follow the replica count of each receiver (see ReplicaCounts). And
    // members that disagree on hash tags or placement would assign one key to two owners, so the member that joined
    // later gives up the group.
    //
    // The Redis databases db1 to db15 are undeclared groups that need no declaration. A node creates one at its first
    // use, derives its options from those of the group "default" unless a member declares it, and never drops it.
    // A SliceGroup needs no declaration either, and is dropped together with its parent. It is never announced, so a
    // member of protocol 4 cannot store it.

    /// <summary>The maximum number of groups, besides databases, that this node stores without declaring.</summary>
    public const int MaxUndeclaredGroups = 64;

    /// <summary>
    /// How long a group is retained after the last member has stopped declaring it, in milliseconds. The entries of an
    /// application with a single instance therefore survive its restart.
    /// </summary>
    public const long RetentionTime = 60_000;

    /// <summary>
    /// The interval in milliseconds at which connections in use repeat the announcement, so that it does not expire on
    /// a member whose view lacks this node.
    /// </summary>
    private const long RepeatInterval = GroupDirectory.UnlistedLifetime / 3;

    private readonly Func<GroupOptions, LocalGroup?, LocalGroup> _createGroup;
    private readonly ViewPublisher _views;
    private readonly NodeContext _node;
    private readonly OrderedLock _lock = new(LockRank.Groups);
    private readonly GroupDirectory _directory = new();
    private readonly SharedGroupDetector _sharing;
    private readonly TrackingGroupTable _tracking;
    private readonly GroupProblemMonitor _problems;

    /// <summary>For each undeclared group, the latest time at which some member declared it.</summary>
    private readonly Dictionary<LocalGroup, long> _lastDeclaredAt = [];

    /// <summary>The names of the stored groups that are <see cref="GroupDefinition.IsForClients"/>.</summary>
    private readonly HashSet<string> _clientGroups = new(StringComparer.Ordinal);

    /// <summary>The dropped groups, which are disposed once no request can still be using them.</summary>
    private readonly Queue<(LocalGroup Group, long DroppedAt)> _dropped = [];

    /// <summary>The groups that were declared after the node's start, which this registry disposes.</summary>
    private readonly List<LocalGroup> _declaredLater = [];

    private volatile FrozenDictionary<string, LocalGroup> _declared;
    private volatile FrozenDictionary<string, LocalGroup> _groups;
    private volatile GroupAnnouncement _announcement;
    private ReplicaSlots _storedSlots = ReplicaSlots.Empty;
    private ulong _joinedAt;
    private long _repeatedAt;
    private bool _mustNotifyMembers;
    private bool _isDisposed;

    /// <summary>Creates the registry with the declared groups, which the caller disposes.</summary>
    /// <param name="declared">The groups of this node's configuration.</param>
    /// <param name="createGroup">Creates the storage for a later group, with its parent if it has one.</param>
    /// <param name="hasJoined">False if the node is starting, and will call <see cref="CompleteJoin"/>.</param>
    /// <param name="views">The source of the current cluster view.</param>
    /// <param name="node">The shared services of this node.</param>
    public GroupRegistry(
        IEnumerable<LocalGroup> declared,
        Func<GroupOptions, LocalGroup?, LocalGroup> createGroup,
        bool hasJoined,
        ViewPublisher views,
        NodeContext node)
    {
        _declared = ToFrozen(declared);
        _groups = _declared;
        _createGroup = createGroup;
        _views = views;
        _node = node;
        _sharing = new SharedGroupDetector(node);
        _problems = new GroupProblemMonitor(node);
        _tracking = new TrackingGroupTable(All);
        _tracking.Update(All, others: []);
        _joinedAt = hasJoined ? node.Clock.Now : 0;
        _repeatedAt = node.Time.Now;
        AgreeOnDefaultReplicasLocked();
        _announcement = CreateAnnouncement(sequence: 1, All);
    }

    /// <summary>
    /// Receives each later group before the group serves a request. Runs under a lock, and must not block.
    /// </summary>
    public Action<LocalGroup>? OnCreated { get; set; }

    /// <summary>
    /// Is called when a group's replica count on some member may have changed, with the members whose count has risen.
    /// Runs under a lock, and must not block.
    /// </summary>
    public Action<string[]>? OnReplicaCountsChanged { get; set; }

    /// <inheritdoc cref="PinyonNodeOptions.ClientGroupDefaults"/>
    public GroupOptions? ClientGroupDefaults { get; init; }

    /// <inheritdoc/>
    public GroupAnnouncement Announcement => _announcement;

    /// <inheritdoc/>
    public IEnumerable<GroupWatermarks> Watermarks => All.SelectMany(static group => group.Invalidator.Watermarks);

    /// <summary>A snapshot of the groups that this node stores.</summary>
    public ImmutableArray<LocalGroup> All => _groups.Values;

    /// <summary>The slot scanners of all groups. Each enumeration reflects the groups at that time.</summary>
    public IEnumerable<SlotScanner> SlotScanners
    {
        get
        {
            foreach (LocalGroup group in _groups.Values) yield return group.SlotScanner;
        }
    }

    /// <summary>The names of this node's declared groups. Each enumeration reflects the groups at that time.</summary>
    public IEnumerable<string> DeclaredNames
    {
        get
        {
            foreach (string name in _declared.Keys) yield return name;
        }
    }

    /// <inheritdoc cref="TrackingGroupTable.Groups"/>
    public IReadOnlyDictionary<string, DependencyTracking> TrackingGroups => _tracking.Groups;

    /// <inheritdoc cref="GroupProblemMonitor.Problem"/>
    public string? Problem => _problems.Problem;

    private DefaultReplicaPolicy DefaultReplicas => new(_directory, ClientGroupDefaults);

    private UndeclaredOptionsPolicy UndeclaredOptions =>
        new(_directory, DefaultReplicas, FindDeclared(PinyonNodeOptions.DefaultGroup)?.Options);

    /// <inheritdoc cref="NearCaching.NearCacheInvalidator.InvalidateSlotsAsync"/>
    public Task InvalidateCopiesAsync(SlotSet slots) =>
        Task.WhenAll(All.Select(group => group.NearCache?.Invalidator.InvalidateSlotsAsync(slots)).OfType<Task>());

    /// <summary>Returns the group with the given name, or null if this node does not store it.</summary>
    public LocalGroup? Find(string name) => _groups.GetValueOrDefault(name);

    /// <summary>Returns a group of this node's own configuration, or null.</summary>
    public LocalGroup? FindDeclared(string name) => _declared.GetValueOrDefault(name);

    /// <summary>Returns whether this node's own configuration has a group with the given name.</summary>
    public bool IsDeclared(string name) => _declared.ContainsKey(name);

    /// <summary>
    /// Adds a group to this node's configuration, or applies the origin and lifetimes of one that it has. Calls must
    /// not overlap. A group is not added if it is in use in a way that the options contradict.
    /// </summary>
    /// <param name="options">The valid options, which are copied.</param>
    /// <returns>The names of the settings that take effect only after a restart.</returns>
    public string[] Declare(GroupOptions options)
    {
        options = options.Clone();
        if (FindDeclared(options.Name) is not { } group) return Add(options);
        string[] differences = GroupUpdater.FindDifferences(group.Options, options);
        if (differences is [] || group.HasLoader != options.HasLoader) return differences;

        GroupUpdater.SetLifetimes(group, options);
        GroupUpdater.SetOrigin(group, options);
        using (_lock.Enter()) PublishLocked(All);
        return GroupUpdater.FindDifferences(group.Options, options);
    }

    /// <summary>Returns the group with the given name, and creates it if only other members have it so far.</summary>
    /// <returns>
    /// Null if no member has announced the group, or if this node stores too many groups.
    /// </returns>
    public LocalGroup? FindOrCreate(string name) =>
        Find(name) ?? (SliceGroup.FindParentName(name) is { } parent ? CreateSliceGroup(parent) : Create(name));

    /// <summary>Returns one of the groups db1 to db15 for this node's callers, and creates it if necessary.</summary>
    /// <returns>Null if the name is no database, or if no member has that group or the group <c>default</c>.</returns>
    public LocalGroup? OpenDatabase(string name)
    {
        if (!DatabaseNames.IsNumbered(name)) return null;
        if (Find(name) is { } existing) return existing;

        LocalGroup? created = Create(name);
        // Tell the other members at once, so that their listings and dumps include the database.
        if (created is not null && _views.LocalState.StartGate.IsOpen) _node.Tasks.Observe(ExchangeWithAllAsync());
        return created;
    }

    /// <summary>Returns whether this node stores a group, or another member has announced it.</summary>
    public bool IsKnown(string name)
    {
        if (_groups.ContainsKey(name)) return true;
        using (_lock.Enter()) return _directory.Contains(name);
    }

    /// <summary>Returns whether a client declares a group, or has left entries in it.</summary>
    public bool IsForClients(string name)
    {
        using (_lock.Enter()) return _clientGroups.Contains(name) || _directory.IsForClients(name);
    }

    /// <inheritdoc/>
    public void Receive(GroupAnnouncement announcement)
    {
        using (_lock.Enter())
        {
            if (_isDisposed || announcement.Member == _announcement.Member) return;
            if (!_directory.Add(announcement, _views, _node.Time.Now)) return;
            if (announcement.JoinedBefore(_announcement)) GiveUpConflictingGroupsLocked(announcement);
            ApplyDefinitionsLocked();
        }
    }

    /// <summary>Records that this node has joined, so that its groups take precedence over later members'.</summary>
    /// <exception cref="InvalidOperationException">A group conflicts with an earlier member's.</exception>
    public void CompleteJoin()
    {
        using (_lock.Enter())
        {
            if (GetConflicts().FirstOrDefault() is { } conflict) throw new InvalidOperationException(conflict);
            if (_joinedAt != 0) return;
            _joinedAt = _node.Clock.Now;
            _announcement = CreateAnnouncement(_announcement.Sequence + 1, All);
        }
    }

    /// <inheritdoc/>
    public void Raise(GroupWatermarks watermarks) => Find(watermarks.Group)?.Invalidator.Raise(watermarks);

    /// <summary>
    /// Runs the maintenance that is due every second: drops the groups that no member declares any more, reports
    /// differing settings, and notifies other members of changes.
    /// </summary>
    public void Maintain()
    {
        bool mustNotifyMembers;
        using (_lock.Enter())
        {
            if (_isDisposed) return;
            long now = _node.Time.Now;
            if (_directory.RemoveExpired(_views, now)) ApplyDefinitionsLocked();
            DropUnusedGroupsLocked(now);
            if (TrackingGroups.Count > 0) UpdateTrackingLocked();
            foreach (LocalGroup database in _lastDeclaredAt.Keys.Where(IsDatabase))
            {
                database.Maintenance.ReleaseShareIfEmpty();
            }
            ReportProblemsLocked(now);
            if (now - _repeatedAt >= RepeatInterval)
            {
                _repeatedAt = now;
                _announcement = _announcement.Repeat();
            }

            mustNotifyMembers = _mustNotifyMembers;
            _mustNotifyMembers = false;
        }

        if (mustNotifyMembers) _node.Tasks.Observe(ExchangeWithAllAsync());
    }

    /// <summary>Exchanges announcements with every member that replies within a second. Does not throw.</summary>
    public Task ExchangeWithAllAsync() => PingAsync(_views.Current.Links);

    /// <summary>Fetches the current announcements of the members that are not down. Does not throw.</summary>
    public Task RefreshAsync()
    {
        // A member sends its announcement in response to this node's.
        using (_lock.Enter()) _announcement = _announcement.Repeat();
        return PingAsync(_views.Current.Links.Where(link => link.State is not LinkState.Down));
    }

    public async ValueTask DisposeAsync()
    {
        LocalGroup[] created;
        using (_lock.Enter())
        {
            _isDisposed = true;
            created = [.. _lastDeclaredAt.Keys, .. _declaredLater, .. _dropped.Select(each => each.Group)];
        }

        foreach (LocalGroup group in created.OrderBy(each => each.Parent is null)) await group.DisposeAsync();
    }

    /// <summary>Sets the slots whose entries all groups retain, including the groups that are created later.</summary>
    public void SetStoredSlots(ReplicaSlots slots)
    {
        using (_lock.Enter())
        {
            _storedSlots = slots;
            foreach (LocalGroup group in All) group.SlotDropper.SetStoredSlots(slots[group.Options.ReplicaCount]);
        }
    }

    private static FrozenDictionary<string, LocalGroup> ToFrozen(IEnumerable<LocalGroup> groups) =>
        groups.ToFrozenDictionary(group => group.Name, StringComparer.Ordinal);

    private static bool IsDatabase(LocalGroup group) => DatabaseNames.IsNumbered(group.Name);

    private static bool NeedsDeclaration(LocalGroup group) => !IsDatabase(group) && group.Parent is null;

    private Task<bool[]> PingAsync(IEnumerable<MemberLink> links) => Task.WhenAll(
        links.Select(link => link.TrySendAsync(PeerRequest.CreatePing(_node.Clock.Now), LinkProber.PingTimeout)));

    private string[] Add(GroupOptions configured)
    {
        // The table of database numbers does not change while the node runs.
        GroupOptions options = configured.Clone();
        options.RedisDatabase = null;
        using (_lock.Enter())
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);

            // The group is already stored if another member has declared it first, and has sent a request for it.
            LocalGroup? stored = Find(options.Name);
            bool hasOtherSlots = (stored is not null && stored.Options.SlotSource != options.SlotSource)
                || _directory.GetDefinitions(options.Name).Any(other => other.SlotSource != options.SlotSource);
            if (hasOtherSlots) return ["placement or use of hash tags"];
            if (options.HasLoader && stored is { Flights: null }) return ["origin"];

            if (stored is not null)
            {
                ulong oldOrigin = stored.Options.OriginStamp;
                GroupUpdater.Adopt(stored, options);
                InvalidateCopiesOfOldOrigin(stored, oldOrigin);
                if (Find(SliceGroup.GetName(stored.Name)) is { } slices)
                {
                    GroupUpdater.Adopt(slices, SliceGroup.CreateOptions(options));
                }
            }

            LocalGroup group = stored ?? CreateLocked(options);
            _lastDeclaredAt.Remove(group);
            _declaredLater.Add(group);
            group.SlotDropper.SetStoredSlots(_storedSlots[group.Options.ReplicaCount]);

            // Callers find the group as soon as it is declared, so it must be announced before that, and again after.
            if (stored is null) PublishLocked([.. All, group]);
            _declared = ToFrozen([.. _declared.Values, group]);
            PublishLocked(All);
            ApplyDefinitionsLocked();
            return GroupUpdater.FindDifferences(group.Options, configured);
        }
    }

    // Creates the storage of a group, which serves no request until it is published.
    private LocalGroup CreateLocked(GroupOptions options, LocalGroup? parent = null)
    {
        options.Tracking = TrackingGroups.GetValueOrDefault(options.Name);
        LocalGroup group = _createGroup(options, parent);
        UpdateReplicaCountsLocked(group);
        TryMarkForClientsLocked(group);
        OnCreated?.Invoke(group);
        group.SlotDropper.SetStoredSlots(_storedSlots[group.Options.ReplicaCount]);
        return group;
    }

    private LocalGroup? Create(string name)
    {
        using (_lock.Enter())
        {
            if (Find(name) is { } existing) return existing;
            if (_declared.ContainsKey(name)) return null;
            if (_isDisposed || UndeclaredOptions.Choose(name) is not { } options) return null;
            bool isDatabase = DatabaseNames.IsNumbered(name);
            if (!isDatabase && _lastDeclaredAt.Keys.Count(NeedsDeclaration) >= MaxUndeclaredGroups)
            {
                _problems.OnLimitExceeded();
                return null;
            }

            LocalGroup group = CreateLocked(options);
            _lastDeclaredAt[group] = _node.Time.Now;
            PublishLocked([.. All, group]);
            if (!isDatabase) _node.Tasks.Defer(() => NodeLog.UndeclaredGroupCreated(_node.Logger, name));
            return group;
        }
    }

    private LocalGroup? CreateSliceGroup(string parentName)
    {
        string name = SliceGroup.GetName(parentName);
        if (name.Length > GroupOptions.MaxNameLength || SliceGroup.FindParentName(parentName) is not null) return null;
        if (FindOrCreate(parentName) is not { } parent) return null;
        using (_lock.Enter())
        {
            if (Find(name) is { } existing) return existing;
            if (_isDisposed || Find(parentName) != parent) return null;

            LocalGroup group = CreateLocked(SliceGroup.CreateOptions(parent.Options), parent);
            group.OwnersLoadTimeout = parent.OwnersLoadTimeout;
            _lastDeclaredAt[group] = _node.Time.Now;
            PublishLocked([.. All, group]);
            return group;
        }
    }

    // Applies the latest declaration to each undeclared group, and the members' replica counts to every group.
    private void ApplyDefinitionsLocked()
    {
        if (AgreeOnDefaultReplicasLocked()) PublishLocked(All);
        foreach (LocalGroup group in _lastDeclaredAt.Keys)
        {
            if (UndeclaredOptions.FindLatest(group.Name, group.Options) is not { } next) continue;
            GroupSetting[] changed =
                [.. GroupSettings.All.Where(each => !each.IsFixed && each.Get(next) != each.Get(group.Options))];
            if (changed.Length == 0 && next.Unset == group.Options.Unset) continue;

            ulong oldOrigin = group.Options.OriginStamp;
            foreach (GroupSetting setting in changed) setting.Set(group.Options, setting.Get(next));
            InvalidateCopiesOfOldOrigin(group, oldOrigin);
            group.Options.Unset = next.Unset;
            group.Expiration.SetDefaults(group.Options);
            group.SlotDropper.SetStoredSlots(_storedSlots[group.Options.ReplicaCount]);
            PublishLocked(All);
        }

        foreach (LocalGroup group in All)
        {
            UpdateReplicaCountsLocked(group);
            group.OwnersLoadTimeout = _directory.GetLoadTimeout((group.Parent ?? group).Name);
            if (TryMarkForClientsLocked(group)) PublishLocked(All);
        }

        if (_sharing.Update(_announcement, _directory.Announcements)) PublishLocked(All);
        UpdateTrackingLocked();
    }

    // The work is deferred because it sends requests, and the caller holds the lock.
    private void InvalidateCopiesOfOldOrigin(LocalGroup group, ulong oldOrigin)
    {
        if (group.Options.OriginStamp == oldOrigin || group.NearCache is not { } copies) return;
        _node.Tasks.Defer(copies.Invalidator.InvalidateAll);
    }

    // Returns true if a group's replica count has changed. A client announces no replica, which is also what servers of
    // older versions then apply, and leaves the default to the servers.
    private bool AgreeOnDefaultReplicasLocked()
    {
        bool hasChanged = false;
        foreach (LocalGroup group in All.Where(each => each.Options.ReplicaChoice is ReplicaChoice.OneByDefault))
        {
            bool isWithheld = _node.IsClient || DefaultReplicas.IsWithheld(group.Name);
            if (isWithheld == group.Options.IsDefaultReplicaWithheld) continue;
            group.Options.IsDefaultReplicaWithheld = isWithheld;
            group.SlotDropper.SetStoredSlots(_storedSlots[group.Options.ReplicaCount]);
            hasChanged = true;
        }

        return hasChanged;
    }

    private void UpdateTrackingLocked()
    {
        if (_tracking.Update(All, _directory.Announcements)) PublishLocked(All);
    }

    // Returns true if this node has just learned that clients use the group.
    private bool TryMarkForClientsLocked(LocalGroup group) =>
        !_node.IsClient && _directory.IsForClients(group.Name) && _clientGroups.Add(group.Name);

    private void UpdateReplicaCountsLocked(LocalGroup group)
    {
        ReplicaCounts before = group.Replicas.Sender.Counts;
        ReplicaCounts after = _directory.GetReplicaCounts(group.Options);
        group.Replicas.Sender.Counts = after;
        IEnumerable<string> members = _views.Current.Members.Select(member => member.Name);
        OnReplicaCountsChanged?.Invoke([.. members.Where(name => after.GetCount(name) > before.GetCount(name))]);
    }

    // Stops using the groups whose keys a member that joined earlier assigns to other slots than this node does.
    private void GiveUpConflictingGroupsLocked(GroupAnnouncement earlier)
    {
        foreach (LocalGroup group in All)
        {
            if (!earlier.Groups.TryGetValue(group.Name, out GroupDefinition? definition)) continue;
            if (new AnnouncedGroup(earlier, definition).SlotSource == group.Options.SlotSource) continue;

            RemoveLocked(group);
            bool isDeclared = _declared.ContainsKey(group.Name);
            if (!isDeclared && !IsDatabase(group)) continue;
            GroupSetting differing = new[] { GroupSettings.Placement, GroupSettings.UseHashTags }
                .First(setting => setting.Get(group.Options) != definition.GetValue(setting));
            group.Invalidator.Disable(
                $"The group '{group.Name}' has {differing.Name} {differing.Format(differing.Get(group.Options))} here "
                + $"but {differing.Format(definition.GetValue(differing))} at {earlier.Member}, which would give a key "
                + "two owners: use the same setting, stop all members first, or give the changed group a new name.");

            // A starting node will be refused, so it must not accept slots from other members in the meantime.
            if (isDeclared && _joinedAt == 0) _views.LocalState.IsLeaving = true;
        }
    }

    private void DropUnusedGroupsLocked(long now)
    {
        foreach ((LocalGroup group, long declaredAt) in _lastDeclaredAt.ToArray())
        {
            if (group.Parent is not null) continue;
            bool isRetained = IsDatabase(group) || (_clientGroups.Contains(group.Name) && group.Statistics.Entries > 0);
            isRetained |= group.Invalidator.PendingRemovals.Count > 0;
            if (isRetained || _directory.FindDeclaration(group.Name, group.Options.SlotSource) is not null)
            {
                _lastDeclaredAt[group] = now;
            }
            else if (now - declaredAt >= RetentionTime)
            {
                RemoveLocked(group);
                _node.Tasks.Defer(() => NodeLog.UndeclaredGroupDropped(_node.Logger, group.Name));
            }
        }

        while (_dropped.TryPeek(out var oldest) && now - oldest.DroppedAt > _views.OldViewTimeout.TotalMilliseconds)
        {
            // The disposal completes synchronously, because a group without a loader has no background work.
            _node.Tasks.Observe(_dropped.Dequeue().Group.DisposeAsync().AsTask());
        }
    }

    private void RemoveLocked(LocalGroup group)
    {
        if (Find(SliceGroup.GetName(group.Name)) is { } slices) RemoveLocked(slices);
        PublishLocked(All.Where(other => other != group));
        _clientGroups.Remove(group.Name);
        group.Replicas.Dispose();
        if (_lastDeclaredAt.Remove(group)) _dropped.Enqueue((group, _node.Time.Now));
    }

    // Makes a new set of groups, or changed options, visible to requests and to other members. The announcement comes
    // first, because a request that finds a new group may replicate it at once.
    private void PublishLocked(IEnumerable<LocalGroup> groups)
    {
        FrozenDictionary<string, LocalGroup> next = ToFrozen(groups);
        _announcement = CreateAnnouncement(_announcement.Sequence + 1, next.Values);
        _groups = next;
        _mustNotifyMembers = true;
        OnReplicaCountsChanged?.Invoke([]);
    }

    private GroupAnnouncement CreateAnnouncement(ulong sequence, IEnumerable<LocalGroup> groups)
    {
        var definitions = groups.Where(group => group.Parent is null).Take(GroupAnnouncement.MaxGroups).ToDictionary(
            group => group.Name,
            group => GroupSettings.ToDefinition(group.Options, _declared.ContainsKey(group.Name)) with
            {
                IsForClients = _clientGroups.Contains(group.Name),
                Unset = _node.IsClient || !IsDeclared(group.Name) ? group.Options.Unset : InheritableOptions.None,
            },
            StringComparer.Ordinal);
        Member self = _views.Current.Self;
        return new GroupAnnouncement(self.Name, _node.RunId, sequence, definitions)
        {
            JoinedAt = _joinedAt,
            IsClient = _node.IsClient,
            Application = _node.Application,
            SharedGroups = _sharing.Detected,
        };
    }

    private IEnumerable<string> GetConflicts() =>
        _declared.Values.Select(group => group.Invalidator.DisabledReason).OfType<string>();

    private void ReportProblemsLocked(long now)
    {
        ClusterView view = _views.Current;
        IEnumerable<string?> comparisons = All.Select(group => _declared.ContainsKey(group.Name)
            ? SettingsComparer.CompareDeclared(group.Options, _directory, view, _node.IsClient)
            : SettingsComparer.CompareUndeclared(group.Options, _directory, ClientGroupDefaults));
        _problems.Update(GetConflicts(), [.. comparisons.OfType<string>()], now);
    }

    /// <summary>
    /// Sweeps every group, because the invalidated entries of any group count against the node's limit on unevictable
    /// entries.
    /// </summary>
    public bool RemoveInvalidatedEntries()
    {
        bool hasRemoved = false;
        foreach (LocalGroup group in All) hasRemoved |= group.Maintenance.RemoveInvalidatedEntries();
        return hasRemoved;
    }

    /// <inheritdoc cref="GroupMaintenance.SweepAfterEviction"/>
    public void SweepAfterEviction(long writtenBytes)
    {
        foreach (LocalGroup group in All) group.Maintenance.SweepAfterEviction(writtenBytes);
    }
}
