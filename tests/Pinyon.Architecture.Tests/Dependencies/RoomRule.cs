namespace Pinyon.Architecture.Tests.Dependencies;

/// <summary>The complete list of product code that one folder may use.</summary>
/// <param name="Room">The folder's namespace. Subfolders have their own rules.</param>
/// <param name="Known">
/// Patterns: a type, a namespace (that folder only), or a namespace followed by <c>.*</c> (including subfolders).
/// </param>
internal sealed record RoomRule(string Room, params string[] Known)
{
    /// <summary>
    /// Returns one violation, with an example location, for each folder that this folder uses but may not use.
    /// </summary>
    public IEnumerable<string> Faults(IEnumerable<Usage> usages) =>
        from usage in usages
        where usage.From == Room && usage.Namespace != Room && !Array.Exists(Known, usage.IsOf)
        group usage by usage.Namespace into room
        let example = room.First()
        select $"{Room} ► {room.Key}: {example.Place}, {example.User} may not use {example.Used}";
}
