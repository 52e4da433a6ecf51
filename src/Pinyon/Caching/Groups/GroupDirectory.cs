using Pinyon.Messages;
using Pinyon.Replication;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Groups;

/// <summary>
/// Records the latest group announcement of each other member, and looks up a group's definitions in them. This class
/// is not thread-safe.
/// </summary>
internal sealed class GroupDirectory
{
    /// <summary>
    /// The maximum number of announcements from nodes that are not in this node's view. A node that has just joined can
    /// send requests before it appears in the view.
    /// </summary>
    public const int MaxUnlistedSenders = 64;

    /// <summary>
    /// How long an announcement from a node that is not in the view stays valid after its arrival, in milliseconds.
    /// </summary>
    public const long UnlistedLifetime = 30_000;

    private readonly SortedDictionary<string, Entry> _entries = new(StringComparer.Ordinal);

    public IEnumerable<GroupAnnouncement> Announcements => _entries.Values.Select(entry => entry.Announcement);

    /// <summary>Records an announcement, and returns true unless the same or a later one is already known.</summary>
    public bool Add(GroupAnnouncement announcement, ViewPublisher views, long now)
    {
        GroupAnnouncement? known = _entries.GetValueOrDefault(announcement.Member)?.Announcement;
        bool isNew = known is null || known.RunId != announcement.RunId || known.Sequence < announcement.Sequence;
        _entries[announcement.Member] = new Entry(isNew ? announcement : known!, now);
        if (known is not null) return isNew;

        Entry[] unlisted = GetUnlisted(views);
        foreach (Entry oldest in unlisted.OrderBy(entry => entry.ReceivedAt).SkipLast(MaxUnlistedSenders))
        {
            _entries.Remove(oldest.Announcement.Member);
        }

        return true;
    }

    /// <summary>Removes the expired announcements of nodes that are no members or connected clients.</summary>
    /// <returns>True if any announcement was removed.</returns>
    public bool RemoveExpired(ViewPublisher views, long now)
    {
        Entry[] expired = Array.FindAll(GetUnlisted(views), entry => now - entry.ReceivedAt > UnlistedLifetime);
        foreach (Entry entry in expired) _entries.Remove(entry.Announcement.Member);
        return expired.Length > 0;
    }

    /// <summary>Returns whether another member stores or declares a group.</summary>
    public bool Contains(string group) => _entries.Values.Any(entry => entry.Announcement.Groups.ContainsKey(group));

    /// <summary>Returns whether a client declares a group, or another member stores it for clients.</summary>
    public bool IsForClients(string group) =>
        GetDefinitions(group).Any(other => other.Sender.IsClient || other.Definition.IsForClients);

    /// <summary>Returns the load timeout of a member that has a group's loader, or zero if no other has.</summary>
    public TimeSpan GetLoadTimeout(string group) => GetDefinitions(group)
        .Where(other => !other.Sender.IsClient && other.Definition.GetValue(GroupSettings.Loader) != 0)
        .MaxBy(other => other.Sender.JoinedAt) is { } latest
            ? GroupSettings.ToOptions(group, latest.Definition).LoadTimeout
            : TimeSpan.Zero;

    /// <summary>Returns every other member's definition of a group, ordered by member name.</summary>
    public IEnumerable<AnnouncedGroup> GetDefinitions(string group) => _entries.Values
        .Where(entry => entry.Announcement.Groups.ContainsKey(group))
        .Select(entry => new AnnouncedGroup(entry.Announcement, entry.Announcement.Groups[group]));

    /// <summary>
    /// Returns the definition from which this node creates storage for a group that it does not declare, or null if no
    /// member has the group. The member that joined first determines how the group computes slots.
    /// </summary>
    public GroupDefinition? ChooseDefinition(string group)
    {
        AnnouncedGroup? first = null;
        foreach (AnnouncedGroup other in GetDefinitions(group))
        {
            if (first is null || other.Sender.JoinedBefore(first.Sender)) first = other;
        }

        return first is null ? null : (FindDeclaration(group, first.SlotSource) ?? first).Definition;
    }

    /// <summary>
    /// Returns the declaration of a group by the member that joined last, and thus runs the latest deployment. Returns
    /// null if no member declares the group with the given source of slots. Members take precedence over clients.
    /// </summary>
    public AnnouncedGroup? FindDeclaration(string group, SlotSource slotSource) => GetDefinitions(group)
        .Where(other => other.Definition.IsDeclared && other.SlotSource == slotSource)
        .MaxBy(other => (!other.Sender.IsClient, other.Sender.JoinedAt));

    /// <summary>Returns the replica counts of the group that has <paramref name="options"/> on this node.</summary>
    public ReplicaCounts GetReplicaCounts(GroupOptions options)
    {
        Dictionary<string, int> differing = new(StringComparer.Ordinal);
        foreach (AnnouncedGroup other in GetDefinitions(options.Name).Where(other => !other.Sender.IsClient))
        {
            long announced = other.Definition.GetValue(GroupSettings.ReplicaCount);
            int count = (int)Math.Clamp(announced, 0, GroupOptions.MaxReplicaCount);
            if (count != options.ReplicaCount) differing[other.Sender.Member] = count;
        }

        return new ReplicaCounts(options.ReplicaCount, differing);
    }

    private Entry[] GetUnlisted(ViewPublisher views)
    {
        IEnumerable<string> listed = views.Current.Links.Select(link => link.Member.Name)
            .Concat(views.Clients.Links.Select(link => link.Lease.HolderName));
        return [.. _entries.Values.ExceptBy(listed, entry => entry.Announcement.Member, StringComparer.Ordinal)];
    }

    private sealed record Entry(GroupAnnouncement Announcement, long ReceivedAt);
}
