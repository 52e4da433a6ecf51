namespace Pinyon.UpgradeApp;

/// <summary>A value that exists only in the cache. Unlike an entity, it does not depend on any table.</summary>
internal sealed record Note(int Number);
