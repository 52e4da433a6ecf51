using Pinyon.Groups;

namespace Pinyon.FrontEnds;

/// <summary>Maps the database numbers of the Redis protocol to this node's groups.</summary>
internal sealed class DatabaseTable
{
    /// <inheritdoc cref="DatabaseNames.Count"/>
    public const int Count = DatabaseNames.Count;

    private readonly string[] _names = [.. DatabaseNames.All];
    private readonly GroupRegistry _groups;

    /// <summary>Creates the table.</summary>
    /// <param name="declared">The valid options of the groups in this node's configuration.</param>
    /// <param name="groups">The groups that this node stores.</param>
    public DatabaseTable(IEnumerable<GroupOptions> declared, GroupRegistry groups)
    {
        _groups = groups;
        foreach (GroupOptions group in declared)
        {
            if (group.RedisDatabase is { } number) _names[number] = group.Name;
        }
    }

    /// <summary>
    /// The numbers of the databases that this node or another member stores, in ascending order. A database that has
    /// just come into use on another member can be missing; see <see cref="FindInUseAsync"/>.
    /// </summary>
    public IEnumerable<int> InUse => Enumerable.Range(0, Count).Where(number => _groups.IsKnown(_names[number]));

    /// <summary>Returns the name of the group of a database, from 0 to 15. The group is not created.</summary>
    public string GetGroupName(int database) => _names[database];

    /// <summary>
    /// Returns the number of the database that a group is, or null if the group is no database. For a group that only
    /// other members declare, it is the number that they have given the group.
    /// </summary>
    public int? FindNumber(string group) =>
        Array.IndexOf(_names, group) is >= 0 and var number ? number : _groups.Find(group)?.Options.RedisDatabase;

    /// <summary>
    /// Asks the reachable members for their groups, and then returns <see cref="InUse"/>. The result includes every
    /// database in which those members have acknowledged a write.
    /// </summary>
    public async Task<int[]> FindInUseAsync()
    {
        await _groups.RefreshAsync();
        return [.. InUse];
    }
}
