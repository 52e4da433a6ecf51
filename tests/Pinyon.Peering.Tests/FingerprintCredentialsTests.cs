using Pinyon.Peering.Identity;

namespace Pinyon.Peering.Tests;

public sealed class FingerprintCredentialsTests
{
    private readonly FingerprintCredentials _own = new(DateTimeOffset.UnixEpoch);
    private readonly FingerprintCredentials _other = new(DateTimeOffset.UnixEpoch);

    private bool AcceptsOther => _own.Accepts([_other.LocalCertificate.TargetCertificate.RawData]);

    [Fact]
    public void An_unknown_certificate_is_refused_and_reported_until_its_fingerprint_is_trusted()
    {
        int reports = 0;
        _own.OnUnknownCertificate = () => reports++;
        _own.Trust(_own.Fingerprint, "a");
        (AcceptsOther, reports).ShouldBe((false, 1));

        _own.Trust(_other.Fingerprint, "b");

        (AcceptsOther, reports).ShouldBe((true, 1));
    }

    [Fact]
    public void The_fingerprint_that_was_confirmed_longest_ago_is_forgotten_at_the_limit()
    {
        _own.Trust(_other.Fingerprint, "b");
        _own.Trust("first", "c");
        _own.Trust(_other.Fingerprint, "b");

        for (int i = 1; i < FingerprintCredentials.MaxFingerprints; i++) _own.Trust($"{i}", "d");
        AcceptsOther.ShouldBeTrue();
        _own.Trust("last", "e");

        AcceptsOther.ShouldBeFalse();
    }
}
