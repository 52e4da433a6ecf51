namespace Pinyon.Messages;

/// <summary>
/// When the receiver of an <see cref="InvalidationRound"/> repeats the request to the other members. The numeric values
/// are part of the wire format.
/// </summary>
internal enum RelayMode : byte
{
    /// <summary>In the second round, if the sender has another member list and so may not know all members.</summary>
    IfRingDiffers,

    /// <summary>Always, because the sender cannot reach all members. The result then covers all members.</summary>
    Always,

    /// <summary>Never, for example because the request has already been relayed.</summary>
    Never,
}
