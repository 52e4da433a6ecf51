namespace Pinyon.Store;

/// <summary>
/// Supplies the buffer into which <see cref="EntryStore.Read"/> copies a value. The sink is called with no lock held,
/// so it may call the store.
/// </summary>
/// <remarks>
/// The sink receives the length and version before the bytes, so it can write a length prefix or an ETag directly in
/// front of the value. Implement it as a struct or ref struct to keep the read free of allocations.
/// </remarks>
internal interface IEntrySink
{
    /// <summary>
    /// Whether <see cref="Reserve"/> may return a buffer that is shorter than the value, to receive only the value's
    /// first bytes. If false (the default), a short buffer makes the read throw.
    /// </summary>
    static virtual bool AllowsTruncation => false;

    /// <summary>
    /// Returns the buffer into which the store copies the value. A concurrent write can cause several calls during one
    /// read; only the last buffer receives the result.
    /// </summary>
    /// <param name="info">The entry's metadata.</param>
    /// <returns>
    /// A buffer of at least <see cref="EntryInfo.Length"/> bytes, which is filled from its start; an empty span to skip
    /// the copy; or a shorter buffer if <see cref="AllowsTruncation"/> is true.
    /// </returns>
    Span<byte> Reserve(scoped in EntryInfo info);

    /// <summary>
    /// Notifies the sink that the value has been copied into the buffer from <see cref="Reserve"/>. Called once per
    /// successful read.
    /// </summary>
    /// <param name="info">The metadata that was passed to the last call of <see cref="Reserve"/>.</param>
    void Commit(scoped in EntryInfo info);
}
