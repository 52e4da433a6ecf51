namespace Pinyon.Resp.Codec;

/// <summary>
/// Thrown when a reply does not fit the buffer memory. The message is the error reply for the client.
/// </summary>
internal sealed class BufferLimitException()
    : Exception("OOM the reply does not fit the memory for client buffers; request less data at once, or retry");
