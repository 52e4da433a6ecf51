namespace Pinyon.Architecture.Tests.Dependencies;

/// <summary>The forbidden dependencies of a folder and its subfolders.</summary>
/// <param name="Folder">The folder's namespace.</param>
/// <param name="Forbidden">
/// Patterns: a type, a namespace (that folder only), or a namespace followed by <c>.*</c> (including subfolders).
/// </param>
/// <param name="Except">Types that are allowed although they match a forbidden pattern.</param>
internal sealed record FolderRule(string Folder, string[] Forbidden, params string[] Except)
{
    public IEnumerable<string> FindViolations(IEnumerable<Usage> usages) =>
        from usage in usages
        where Usage.IsWithin(usage.From, Folder) && !Except.Contains(usage.Type, StringComparer.Ordinal)
        where Array.Exists(Forbidden, usage.IsOf)
        select $"{usage.Location}: {Folder} may not use {usage.Type}";
}
