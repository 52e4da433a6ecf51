using System.Text.Json;
using System.Text.Json.Serialization;
using Google.Protobuf;

namespace Pinyon.Etcd;

/// <summary>
/// Converts between members and their registrations in etcd. Each member has one etcd key, whose value is a JSON
/// object.
/// </summary>
/// <remarks>
/// <code>
///   /pinyon/pinyon/members/node1    {"address":"10.0.0.1:7946","runId":"8f3a…","state":"Alive","peers":[],…}
/// </code>
/// Unknown JSON properties are ignored, so members that run different versions can read each other's registrations.
/// </remarks>
/// <param name="cluster">The name of the cluster, which is part of every key.</param>
internal sealed class MemberRegistrationCodec(string cluster)
{
    private readonly string _prefix = $"/pinyon/{cluster}/members/";

    /// <summary>The prefix of the etcd keys of all members in the cluster.</summary>
    public ByteString KeyPrefix => ByteString.CopyFromUtf8(_prefix);

    public ByteString GetKey(Member member) => ByteString.CopyFromUtf8(_prefix + member.Name);

    public string GetMemberName(ByteString key) => key.ToStringUtf8()[_prefix.Length..];

    public static ByteString Serialize(Member member, MemberState state, IReadOnlyList<string> peers) =>
        ByteString.CopyFrom(JsonSerializer.SerializeToUtf8Bytes(
            new MemberRegistration
            {
                Address = member.Address.ToString(),
                Weight = member.Weight,
                RunId = member.RunId.ToString("x16"),
                State = state,
                Zone = member.Zone,
                Protocol = member.ProtocolVersion,
                Peers = [.. peers],
            },
            MemberRegistrationJsonContext.Default.MemberRegistration));

    /// <summary>Parses the JSON value of a member's etcd registration.</summary>
    /// <returns>The registration, or null if the value is not a valid one.</returns>
    public static Registration? Deserialize(string name, ByteString value)
    {
        try
        {
            MemberRegistration? entry =
                JsonSerializer.Deserialize(value.Span, MemberRegistrationJsonContext.Default.MemberRegistration);
            if (entry is null) return null;

            var member = new Member(name, entry.Address, entry.Weight)
            {
                RunId = Convert.ToUInt64(entry.RunId, 16),
                State = entry.State is MemberState.Suspect ? MemberState.Alive : entry.State,
                Zone = entry.Zone,
                ProtocolVersion = entry.Protocol,
            };
            return new Registration(member, entry.Peers);
        }
        catch (Exception exception) when (exception is JsonException or ArgumentException or FormatException
            or OverflowException)
        {
            return null;
        }
    }
}

/// <summary>The JSON document that describes one member in etcd.</summary>
/// <remarks>
/// The properties have setters because, with init-only properties, the generated serializer would not apply the default
/// values of properties that are missing from the JSON.
/// </remarks>
internal sealed class MemberRegistration
{
    public string Address { get; set; } = "";

    public int Weight { get; set; } = 1;

    /// <summary>
    /// The member's run ID, a random 64-bit number that identifies one start of its process. It is a hexadecimal
    /// string, because some JSON parsers lose precision in large numbers.
    /// </summary>
    public string RunId { get; set; } = "0";

    public MemberState State { get; set; }

    public string Zone { get; set; } = "";

    public int Protocol { get; set; } = ProtocolVersions.Current;

    /// <inheritdoc cref="Registration.Peers"/>
    public string[] Peers { get; set; } = [];
}

/// <summary>
/// The source-generated JSON serializer for <see cref="MemberRegistration"/>, which avoids reflection.
/// </summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    UseStringEnumConverter = true,
    RespectNullableAnnotations = true)]
[JsonSerializable(typeof(MemberRegistration))]
internal sealed partial class MemberRegistrationJsonContext : JsonSerializerContext;
