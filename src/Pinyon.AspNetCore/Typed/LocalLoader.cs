namespace Pinyon.AspNetCore.Typed;

/// <summary>Runs the <see cref="ITypedLoader{T}"/> of a typed group on this node, for a key of any owner.</summary>
internal delegate ValueTask<(T Value, IReadOnlyList<string> Tags)?> LocalLoader<T>(
    string key, CancellationToken cancellationToken)
    where T : class;
