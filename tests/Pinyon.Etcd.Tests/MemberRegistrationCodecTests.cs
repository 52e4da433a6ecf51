using Google.Protobuf;

namespace Pinyon.Etcd.Tests;

/// <summary>Tests member registrations that other programs wrote, and invalid options.</summary>
public sealed class MemberRegistrationCodecTests
{
    [Theory]
    [InlineData("")]
    [InlineData("{}")]
    [InlineData("[1]")]
    [InlineData("""{"address":"nowhere"}""")]
    [InlineData("""{"address":"b.test:1","runId":"x"}""")]
    [InlineData("""{"address":"b.test:1","weight":1000}""")]
    [InlineData("""{"address":"b.test:1","state":"Asleep"}""")]
    [InlineData("""{"address":null}""")]
    public void An_invalid_registration_deserializes_to_null(string value) =>
        MemberRegistrationCodec.Deserialize("b", ByteString.CopyFromUtf8(value)).ShouldBeNull();

    // Suspicion is local to each node. A member that was read as suspect from etcd would never be removed.
    [Fact]
    public void A_registration_marked_as_suspect_deserializes_as_alive() =>
        MemberRegistrationCodec.Deserialize(
            "b", ByteString.CopyFromUtf8("""{"address":"b.test:1","state":"Suspect"}"""))
            .ShouldNotBeNull().Member.State.ShouldBe(MemberState.Alive);

    [Fact]
    public void An_invalid_etcd_endpoint_is_rejected_with_an_explanation()
    {
        var options = new EtcdOptions { Endpoints = [new Uri("ftp://etcd.test")] };

        Should.Throw<ArgumentException>(() => new EtcdMembers().Join("a", options))
            .Message.ShouldStartWith("Endpoints takes addresses like http://10.0.0.5:2379, not 'ftp://etcd.test/'.");
    }
}
