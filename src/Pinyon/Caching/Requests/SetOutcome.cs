namespace Pinyon.Requests;

/// <summary>The outcome of <see cref="LocalAccessor.TrySet"/>.</summary>
/// <param name="Version">The version of the stored entry, if there is no error.</param>
/// <param name="Error">The reason why the value was not stored, or null.</param>
internal readonly record struct SetOutcome(ulong Version, CacheException? Error);
