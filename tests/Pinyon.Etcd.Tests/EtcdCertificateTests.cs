using static Pinyon.Etcd.Tests.EtcdMembers;

namespace Pinyon.Etcd.Tests;

/// <summary>Tests an etcd that requires mutual TLS.</summary>
public sealed class EtcdCertificateTests : IAsyncLifetime
{
    private readonly EtcdCertificates _certificates = new();
    private readonly EtcdMembers _members = new();
    private EtcdServer _etcd = null!;

    public async ValueTask InitializeAsync() => _etcd = await EtcdServer.StartAsync(_certificates);

    public async ValueTask DisposeAsync()
    {
        await _members.DisposeAsync();
        await _etcd.DisposeAsync();
        _certificates.Dispose();
    }

    [Fact]
    public async Task Etcd_ThatRequiresClientCertificates_IsReached()
    {
        EtcdMembership a = _members.Join("a", OptionsWith(_certificates));
        _members.Join("b", OptionsWith(_certificates));

        await ShowsAsync(a, "a", "b");
    }

    [Fact]
    public async Task Etcd_OfAnotherCa_IsNotTrustedAndTheLogSaysWhy()
    {
        using var others = new EtcdCertificates();

        _members.Join("a", OptionsWith(others));

        (await _members.Log.WaitForAsync("Registering this member failed")).ShouldContain("certificate");
    }

    [Fact]
    public void Ca_WhoseFileHasNoCertificate_IsRefusedAndNotReplacedByTheSystems()
    {
        File.WriteAllText(_certificates.Authority, "");

        Should.Throw<ArgumentException>(() => _members.Join("a", OptionsWith(_certificates)))
            .Message.ShouldContain("has no certificate");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Certificate_ThatWasExpiredAndIsRenewed_IsUsedWithoutARestart(bool isLogBroken)
    {
        _members.Log.IsBroken = isLogBroken;
        _certificates.Write("client", TimeSpan.FromDays(-0.5));
        EtcdMembership a = _members.Join("a", OptionsWith(_certificates));
        await _members.Log.WaitForAsync("Registering this member failed");

        _certificates.Write("client", TimeSpan.FromDays(1));

        await a.JoinAsync(TestContext.Current.CancellationToken).WaitAsync(WaitTimeout, CancellationToken.None);
        (await _etcd.ControlAsync("get", KeyOf("a"))).ShouldContain("a.test:7946");
    }

    private EtcdOptions OptionsWith(EtcdCertificates certificates) => new()
    {
        Endpoints = [_etcd.Endpoint],
        CaCertificateFile = certificates.Authority,
        CertificateFile = certificates.ClientCertificate,
        KeyFile = certificates.ClientKey,
    };
}
