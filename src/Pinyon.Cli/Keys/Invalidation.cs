namespace Pinyon.Cli.Keys;

/// <summary>The entries that <c>pinyon invalidate</c> removed: by one tag, by several, by a prefix, or all.</summary>
internal sealed record Invalidation(string Group, string? Tag, string[]? Tags, string? Prefix, bool All);
