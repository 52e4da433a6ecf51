namespace Pinyon.Peering.Connections;

/// <summary>The result of trying to parse a frame or a hello message from the bytes received so far.</summary>
internal enum FrameReadStatus
{
    /// <summary>The message is incomplete; more bytes must be received.</summary>
    NeedMoreData,

    /// <summary>A complete message was parsed.</summary>
    Complete,

    /// <summary>The bytes violate the peer protocol.</summary>
    Invalid,
}
