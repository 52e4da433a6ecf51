namespace Pinyon.Etcd;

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

    public int Protocol { get; set; } = Member.CurrentProtocolVersion;
}
