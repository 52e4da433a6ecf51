namespace Pinyon.Messages;

/// <summary>
/// The identity, clock and supported protocol versions that a member announces when a connection opens.
/// </summary>
/// <param name="Name">The member's name, or empty if unknown.</param>
/// <param name="RunId">
/// The member's run ID (<see cref="Member.RunId"/>), which changes with every restart, or zero if unknown.
/// </param>
/// <param name="Clock">The member's hybrid logical clock, or zero if unknown.</param>
internal sealed record PeerHello(string Name, ulong RunId, ulong Clock)
{
    /// <summary>An anonymous hello that announces only the protocol versions.</summary>
    public static PeerHello Unknown { get; } = new("", 0, 0);

    /// <summary>The member's zone (<see cref="Member.Zone"/>), or empty if it has none.</summary>
    public string Zone { get; init; } = "";

    /// <summary>The oldest version of the peer protocol that the member supports.</summary>
    public int MinVersion { get; init; } = ProtocolVersions.Previous;

    /// <summary>The newest version of the peer protocol that the member supports.</summary>
    public int MaxVersion { get; init; } = ProtocolVersions.Current;

    /// <summary>The supported versions as a phrase for messages, such as "protocol 2 to 3".</summary>
    public string Versions =>
        MinVersion == MaxVersion ? $"protocol {MaxVersion}" : $"protocol {MinVersion} to {MaxVersion}";
}
