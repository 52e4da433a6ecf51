namespace Pinyon.Etcd;

/// <summary>What etcd keeps of a member.</summary>
/// <remarks>Settable: generated code would give what is missing in JSON no default value otherwise.</remarks>
internal sealed class MemberEntry
{
    public string Address { get; set; } = "";

    public int Weight { get; set; } = 1;

    /// <summary>Hexadecimal: a number of JSON may lose digits.</summary>
    public string Instance { get; set; } = "0";

    public MemberState State { get; set; }

    public string Zone { get; set; } = "";

    public int Protocol { get; set; } = Member.CurrentProtocol;

    public Dictionary<string, string> Doors { get; set; } = [];
}
