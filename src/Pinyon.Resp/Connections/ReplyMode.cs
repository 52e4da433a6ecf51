namespace Pinyon.Resp.Connections;

/// <summary>Says whether a session's replies are sent, as CLIENT REPLY selects.</summary>
internal enum ReplyMode : byte
{
    On,
    Off,

    /// <summary>Only the reply of the next command is dropped.</summary>
    Skip,
}
