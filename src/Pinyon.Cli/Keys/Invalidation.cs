namespace Pinyon.Cli.Keys;

/// <summary>The entries that <c>pinyon invalidate</c> removed: those with a tag, with a prefix, or all.</summary>
internal sealed record Invalidation(string Group, string? Tag, string? Prefix, bool All);
