using Google.Protobuf;
using Pinyon.Etcd;
using Pinyon.TestKit;

namespace Pinyon.Server.Tests;

/// <summary>Pins a member's registration in etcd. The tests of Pinyon.Etcd are not part of the fast tier.</summary>
public sealed class ApprovedRegistrationTests
{
    [Fact]
    public void The_approved_registrations_are_read_as_the_member_that_wrote_them()
    {
        var member = new Member("a", "b:1", weight: 2) { RunId = 3, Zone = "c", ProtocolVersion = 4 };
        string key = $"key {new MemberRegistrationCodec("d").GetKey(member).ToStringUtf8()}";
        string written = MemberRegistrationCodec.Serialize(member, MemberState.Left, peers: ["e"]).ToStringUtf8();
        IEnumerable<string> readable = ApprovedProtocol.Read("etcd").Append(written).Where(value =>
            MemberRegistrationCodec.Deserialize("a", ByteString.CopyFromUtf8(value))?.Member
            == member with { State = MemberState.Left });

        ApprovedProtocol.Verify("etcd", [key, .. readable]);
    }
}
