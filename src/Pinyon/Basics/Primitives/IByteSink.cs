using System.Buffers;

namespace Pinyon.Primitives;

/// <summary>A connection that sends bytes from the memory that they are in, instead of from a copy.</summary>
/// <remarks>
/// The memory is lent only during one call, which never waits. A reader that has stopped therefore holds none of it,
/// and the store can take a value's pin back between any two calls.
/// </remarks>
internal interface IByteSink
{
    /// <summary>Sends the connection's unsent bytes, and then the first of <paramref name="bytes"/>.</summary>
    /// <returns>
    /// How many of those it has taken. After 0, the caller copies some bytes to the connection's buffer instead, whose
    /// flush waits for the client or reports the failure.
    /// </returns>
    int Send(in ReadOnlySequence<byte> bytes);
}
