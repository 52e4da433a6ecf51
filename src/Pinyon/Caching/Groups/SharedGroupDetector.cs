using System.Collections.Immutable;
using Pinyon.Diagnostics;
using Pinyon.Messages;

namespace Pinyon.Groups;

/// <summary>
/// Warns about groups that differently named applications share without having set a group prefix. This class is not
/// thread-safe.
/// </summary>
internal sealed class SharedGroupDetector(NodeContext node)
{
    private string[] _reportedGroups = [];

    /// <summary>The shared groups for this node's announcement. Always empty on a client.</summary>
    public ImmutableArray<SharedGroup> Detected { get; private set; } = [];

    /// <summary>Logs the groups that have become shared. Returns true if <see cref="Detected"/> has changed.</summary>
    public bool Update(GroupAnnouncement own, IEnumerable<GroupAnnouncement> others)
    {
        if (node.IsClient)
        {
            Report([.. others.SelectMany(other => other.SharedGroups)], own);
            return false;
        }

        SharedGroup[] shared = Detect([.. others.Append(own).Where(sender => sender.Application.Name.Length > 0)]);
        if (shared.AsSpan().SequenceEqual(Detected.AsSpan())) return false;
        Detected = [.. shared];
        Report(shared, own);
        return true;
    }

    private static SharedGroup[] Detect(GroupAnnouncement[] senders)
    {
        if (Array.TrueForAll(senders, sender => sender.Application == senders[0].Application)) return [];

        IEnumerable<SharedGroup> shared =
            from sender in senders.OrderBy(each => each.Application.Name, StringComparer.Ordinal)
            from definition in sender.Groups
            where definition.Value.IsDeclared
            group sender.Application by definition.Key into applications
            let first = applications.FirstOrDefault(application => !application.HasGroupPrefix)
            where first is not null
            let other = applications.FirstOrDefault(application => application.Name != first.Name)
            where other is not null
            select new SharedGroup(applications.Key, first.Name, other.Name);
        return [.. shared.Take(GroupAnnouncement.MaxSharedGroups)];
    }

    private void Report(SharedGroup[] shared, GroupAnnouncement own)
    {
        if (own.Application.HasGroupPrefix) return;
        foreach (SharedGroup group in shared.ExceptBy(_reportedGroups, each => each.Group, StringComparer.Ordinal))
        {
            if (node.IsClient && !own.Groups.ContainsKey(group.Group)) continue;

            // The caller holds the lock of the groups.
            node.Tasks.Defer(
                () => NodeLog.GroupShared(node.Logger, group.Application, group.OtherApplication, group.Group));
        }

        _reportedGroups = Array.ConvertAll(shared, each => each.Group);
    }
}
