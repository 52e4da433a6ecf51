using System.Collections.Immutable;
using System.Text.Json;
using Google.Protobuf;

namespace Pinyon.Etcd;

/// <summary>
/// Converts between members and their registrations in etcd. Each member has one etcd key, whose value is a JSON
/// object.
/// </summary>
/// <remarks>
/// <code>
///   /pinyon/pinyon/members/node1    {"address":"10.0.0.1:7946","runId":"8f3a…","state":"Alive","protocol":1}
/// </code>
/// Unknown JSON properties are ignored, so members that run different versions can read each other's registrations.
/// </remarks>
/// <param name="cluster">The name of the cluster, which is part of every key.</param>
internal sealed class MemberEntries(string cluster)
{
    private readonly string _prefix = $"/pinyon/{cluster}/members/";

    /// <summary>The prefix of the etcd keys of all members in the cluster.</summary>
    public ByteString Keys => ByteString.CopyFromUtf8(_prefix);

    public ByteString KeyOf(Member member) => ByteString.CopyFromUtf8(_prefix + member.Name);

    public string NameOf(ByteString key) => key.ToStringUtf8()[_prefix.Length..];

    public static ByteString Write(Member member, MemberState state) =>
        ByteString.CopyFrom(JsonSerializer.SerializeToUtf8Bytes(
            new MemberEntry
            {
                Address = member.Address.ToString(),
                Weight = member.Weight,
                Instance = member.Instance.ToString("x16"),
                State = state,
                Zone = member.Zone,
                Protocol = member.Protocol,
                Doors = member.Doors.ToDictionary(door => door.Key, door => door.Value.ToString()),
            },
            MemberEntryJson.Default.MemberEntry));

    /// <summary>Parses the JSON value of a member's etcd registration.</summary>
    /// <returns>The member, or null if the value is not a valid registration.</returns>
    public static Member? Read(string name, ByteString value)
    {
        try
        {
            return JsonSerializer.Deserialize(value.Span, MemberEntryJson.Default.MemberEntry) is { } entry
                ? new Member(name, entry.Address, entry.Weight)
                {
                    Instance = Convert.ToUInt64(entry.Instance, 16),
                    State = entry.State is MemberState.Suspect ? MemberState.Alive : entry.State,
                    Zone = entry.Zone,
                    Protocol = entry.Protocol,
                    Doors = DoorsOf(entry),
                }
                : null;
        }
        catch (Exception fault) when (fault is JsonException or ArgumentException or FormatException
            or OverflowException)
        {
            return null;
        }
    }

    private static ImmutableSortedDictionary<string, HostPort> DoorsOf(MemberEntry entry) =>
        entry.Doors.ToImmutableSortedDictionary(door => door.Key, door => HostPort.TryParse(door.Value, out HostPort at)
            ? at
            : throw new FormatException());
}
