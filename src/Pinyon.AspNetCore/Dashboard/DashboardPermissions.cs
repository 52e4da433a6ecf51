namespace Pinyon.AspNetCore.Dashboard;

/// <summary>The permissions of one user of the dashboard.</summary>
/// <param name="SeesNode">
/// Whether the user may see information about the whole node: member addresses, the amount of migrated data, and health
/// problems, which can name any cache group.
/// </param>
/// <param name="SeesGroup">Returns whether the user may see a cache group, its statistics and its keys.</param>
/// <param name="MayRemove">Returns whether the user may remove the keys of a cache group.</param>
internal sealed record DashboardPermissions(bool SeesNode, Func<string, bool> SeesGroup, Func<string, bool> MayRemove);
