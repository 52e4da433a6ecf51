using Pinyon.Messages;

namespace Pinyon.Groups;

/// <summary>One member's definition of a group, with the announcement in which it arrived.</summary>
internal sealed record AnnouncedGroup(GroupAnnouncement Sender, GroupDefinition Definition)
{
    /// <summary>Whether the member derives the slots of the group's keys from their hash tags.</summary>
    public bool UsesHashTags => Definition.GetValue(GroupSettings.UseHashTags) != 0;
}
