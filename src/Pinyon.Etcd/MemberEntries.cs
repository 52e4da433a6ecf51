using System.Collections.Immutable;
using System.Text.Json;
using Google.Protobuf;

namespace Pinyon.Etcd;

/// <summary>How members are written in etcd: a key and a JSON object for each.</summary>
/// <remarks>
/// <code>
///   /pinyon/pinyon/members/node1    {"address":"10.0.0.1:7946","instance":"8f3a…","state":"Alive","protocol":1}
/// </code>
/// A reader skips what it does not know, so that members of different versions understand each other.
/// </remarks>
/// <param name="cluster">The name of the cluster.</param>
internal sealed class MemberEntries(string cluster)
{
    private readonly string _prefix = $"/pinyon/{cluster}/members/";

    /// <summary>What the keys of all members begin with.</summary>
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

    /// <returns>The member; null: the entry is none.</returns>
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
