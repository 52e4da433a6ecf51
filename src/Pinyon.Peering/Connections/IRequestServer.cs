namespace Pinyon.Peering.Connections;

/// <summary>Answers the requests that arrive on one peer connection. Only its reading thread calls it.</summary>
internal interface IRequestServer
{
    /// <summary>Starts a request. The memory of <paramref name="message"/> is valid only during the call.</summary>
    void OnRequest(uint requestId, ReadOnlyMemory<byte> message);

    /// <summary>Starts a request whose body is still arriving, and takes ownership of the transfer.</summary>
    void OnLargeRequest(IncomingTransfer transfer);

    /// <summary>Stops receiving, executing or answering a request that its sender has abandoned.</summary>
    void OnCancel(uint requestId);
}
