namespace Pinyon;

/// <summary>Loads the missing keys of a batch, and can set the tags and options of each entry.</summary>
/// <typeparam name="T">The type of the cached values.</typeparam>
/// <param name="keys">The keys to load.</param>
/// <param name="contexts">The context of each of the keys.</param>
/// <param name="cancellationToken">Cancels the load.</param>
/// <returns>The values by key. A key that is omitted is not cached.</returns>
public delegate ValueTask<IReadOnlyDictionary<string, T>> PinyonBatchFactory<T>(
    IReadOnlyList<string> keys,
    IReadOnlyDictionary<string, PinyonEntryContext> contexts,
    CancellationToken cancellationToken);
