using Pinyon.Messages;
using Pinyon.Values;

namespace Pinyon.Groups;

/// <summary>One member's definition of a group, with the announcement in which it arrived.</summary>
internal sealed record AnnouncedGroup(GroupAnnouncement Sender, GroupDefinition Definition)
{
    public SlotSource SlotSource => GroupOptions.GetSlotSource(
        (GroupPlacement)Definition.GetValue(GroupSettings.Placement),
        usesHashTags: Definition.GetValue(GroupSettings.UseHashTags) != 0);
}
