namespace Pinyon.Architecture.Tests.Dependencies;

/// <summary>The complete list of product code that one folder may use.</summary>
/// <param name="Folder">The folder's namespace. Subfolders have their own rules.</param>
/// <param name="Allowed">
/// Patterns: a type, a namespace (that folder only), or a namespace followed by <c>.*</c> (including subfolders).
/// </param>
internal sealed record FolderAllowList(string Folder, params string[] Allowed)
{
    /// <summary>
    /// Returns one violation, with an example location, for each folder that this folder uses but may not use.
    /// </summary>
    public IEnumerable<string> FindViolations(IEnumerable<Usage> usages) =>
        from usage in usages
        where usage.From == Folder && usage.Namespace != Folder && !Array.Exists(Allowed, usage.IsOf)
        group usage by usage.Namespace into folder
        let example = folder.First()
        select $"{Folder} ► {folder.Key}: {example.Location}, {example.User} may not use {example.Used}";
}
