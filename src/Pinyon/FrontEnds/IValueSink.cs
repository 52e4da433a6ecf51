namespace Pinyon.FrontEnds;

/// <summary>
/// Supplies the buffer into which a read copies a value. Implement it as a struct or ref struct to keep the read free
/// of allocations.
/// </summary>
/// <remarks>
/// The store copies an entry in one piece, with its metadata in front of the value. Most entries have no such metadata,
/// so a sink can write the reserved length in front of the buffer, and needs to move the value only if
/// <see cref="Commit"/> reports a shorter one.
/// </remarks>
internal interface IValueSink
{
    /// <summary>Whether the sink accepts values of every <see cref="EntryType"/>, instead of only strings.</summary>
    static virtual bool AcceptsAllTypes => false;

    /// <summary>
    /// Returns a buffer of at least <paramref name="length"/> bytes. One read can call this method several times, and
    /// can still end without a call of <see cref="Commit"/>.
    /// </summary>
    Span<byte> Reserve(int length);

    /// <summary>Accepts the value of a successful read. Called at most once.</summary>
    /// <param name="value">The value, which is the end of the bytes that were last reserved.</param>
    void Commit(scoped ReadOnlySpan<byte> value);
}
