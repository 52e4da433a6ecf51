namespace Pinyon.Peering.Connections;

/// <summary>
/// The error code that a server sends instead of a reply, as the first byte of a <see cref="FrameType.Rejection"/>
/// frame.
/// </summary>
internal enum RejectionCode : byte
{
    /// <summary>The server does not support the frame type, operation or option. Nothing was changed.</summary>
    Unsupported = 1,

    /// <summary>The request could not be decoded or failed validation. Nothing was changed.</summary>
    Invalid = 2,

    /// <summary>The server is overloaded, or did not receive the whole request. Nothing was changed.</summary>
    Busy = 3,

    /// <summary>The request was executed, but its reply, or the rest of a large reply, was dropped.</summary>
    ReplyLost = 4,

    /// <summary>
    /// The server's handler threw an exception, which the server has logged. The request may have been executed.
    /// </summary>
    Failed = 5,

    /// <summary>The request is longer than the server's limit. Nothing was changed.</summary>
    TooLarge = 6,
}
