using System.Text;

namespace Pinyon.Membership;

/// <summary>Describes one node of the cluster: its name, its address, and its share of the hash slots.</summary>
/// <remarks>
/// Slot ownership depends only on the name and the weight, never on the address. A member that restarts at another
/// address therefore gets its slots back.
/// </remarks>
/// <example>
/// <code>
/// var member = new Member("node1", "10.0.0.1:7946");
/// </code>
/// </example>
public sealed record Member
{
    /// <summary>The maximum value of <see cref="Weight"/>.</summary>
    public const int MaxWeight = 100;

    /// <summary>The maximum length of a member name, in characters.</summary>
    internal const int MaxNameLength = 255;

    /// <summary>Creates a member with the given name, peer address and weight.</summary>
    /// <param name="name">
    /// A name of 1 to 255 characters that is unique in the cluster and stays the same across restarts.
    /// </param>
    /// <param name="address">
    /// The address at which other members reach this member, as <c>host:port</c>. An IPv6 host is enclosed in brackets.
    /// </param>
    /// <param name="weight">
    /// The member's share of the slots relative to other members, from 1 to <see cref="MaxWeight"/>.
    /// </param>
    /// <exception cref="ArgumentException">
    /// The name is empty or is not valid Unicode, or the address is malformed.
    /// </exception>
    /// <exception cref="ArgumentOutOfRangeException">The name is too long, or the weight is out of range.</exception>
    public Member(string name, string address, int weight = 1)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(name.Length, MaxNameLength, nameof(name));
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(weight);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(weight, MaxWeight);
        if (StrictUtf8.GetValidationError(name) is { } error)
        {
            throw new ArgumentException($"The name {error}.", nameof(name));
        }

        if (!IsValidName(name))
        {
            throw new ArgumentException(
                "A member name must not contain U+FFFD, which indicates text that was decoded incorrectly.",
                nameof(name));
        }

        if (!HostPort.TryParse(address, out HostPort parsed))
        {
            throw new ArgumentException(
                $"'{SecretRedactor.Redact($"{address}")}' is not an address of the form HOST:PORT.", nameof(address));
        }

        Name = name;
        Address = parsed;
        Weight = weight;
    }

    /// <summary>The member's name, which is unique in the cluster and stays the same across restarts.</summary>
    public string Name { get; }

    /// <summary>The address of the member's peer port, to which other members connect.</summary>
    public HostPort Address { get; }

    /// <summary>The member's share of the slots relative to other members.</summary>
    public int Weight { get; }

    /// <summary>
    /// The run ID, a number that identifies one start of the member's process. A known name with a different run ID
    /// means that the member has restarted with an empty cache. The default, 0, means that the membership provider does
    /// not know it, as with a static list.
    /// </summary>
    internal ulong RunId { get; init; }

    /// <summary>
    /// The member's liveness according to the membership provider. The default is <see cref="MemberState.Alive"/>.
    /// </summary>
    public MemberState State { get; init; }

    /// <summary>
    /// The name that this member shares with the members that can fail together with it, such as its host or
    /// availability zone. A slot's replicas and fallback nodes are in other zones than its owner whenever possible.
    /// The default is empty: the member shares a zone with no other member.
    /// </summary>
    public string Zone { get; init; } = "";

    /// <summary>The highest version of the peer protocol that the member supports.</summary>
    internal int ProtocolVersion { get; init; } = ProtocolVersions.Current;

    /// <summary>Whether this record stands for any member that answers at the address, whatever its name.</summary>
    internal bool IsAnonymous { get; init; }

    /// <summary>
    /// The address of a port forward that this client uses because it cannot reach <see cref="Address"/>, or null.
    /// </summary>
    internal HostPort? ForwardedAddress { get; init; }

    /// <summary>The address to which this node opens its connections to the member.</summary>
    internal HostPort ConnectAddress => ForwardedAddress ?? Address;

    /// <summary>Whether the member is alive or suspect, as opposed to dead or departed.</summary>
    internal bool IsLive => State is MemberState.Alive or MemberState.Suspect;

    /// <inheritdoc/>
    public bool Equals(Member? other) =>
        other is not null
        && Name == other.Name && Address == other.Address && Weight == other.Weight && RunId == other.RunId
        && State == other.State && Zone == other.Zone && ProtocolVersion == other.ProtocolVersion
        && ForwardedAddress == other.ForwardedAddress;

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(Name, Address, Weight, RunId);

    /// <summary>
    /// Returns true if the text is a valid member name: not blank, at most 255 characters long, and valid Unicode
    /// without U+FFFD.
    /// </summary>
    internal static bool IsValidName(string text) =>
        text.Length <= MaxNameLength
        && !string.IsNullOrWhiteSpace(text)
        && !text.EnumerateRunes().Contains(Rune.ReplacementChar);

    /// <summary>Returns the record of a client, which has no address.</summary>
    internal static Member ForClient(string name) => new(name, "client.invalid:1");

    /// <summary>Formats the member as <c>name=address</c>, for example <c>node1=127.0.0.1:7946</c>.</summary>
    public override string ToString() => $"{Name}={Address}";
}
