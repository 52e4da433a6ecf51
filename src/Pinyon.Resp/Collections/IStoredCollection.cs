namespace Pinyon.Resp.Collections;

/// <summary>An open hash, set, sorted set or list.</summary>
internal interface IStoredCollection : IDisposable
{
    /// <summary>The number of items, which is 0 for a missing key.</summary>
    int Count { get; }

    /// <inheritdoc cref="CollectionEditor.Heap"/>
    HeapAccount Heap { get; }

    /// <inheritdoc cref="CollectionEditor.Commit"/>
    string? Commit();
}
