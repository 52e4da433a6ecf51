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
    public async Task Members_connect_to_an_etcd_that_requires_client_certificates()
    {
        EtcdMembership a = _members.Join("a", OptionsWith(_certificates));
        _members.Join("b", OptionsWith(_certificates));

        await ShowsAsync(a, "a", "b");
    }

    [Fact]
    public async Task The_intermediate_certificate_of_a_client_is_sent_to_etcd()
    {
        _certificates.WriteClientChain();

        EtcdMembership a = _members.Join("a", OptionsWith(_certificates));
        _members.Join("b", OptionsWith(_certificates));

        await ShowsAsync(a, "a", "b");
    }

    [Fact]
    public async Task An_etcd_certificate_from_another_CA_is_rejected_and_logged()
    {
        using var others = new EtcdCertificates();

        _members.Join("a", OptionsWith(others));

        (await _members.WaitForWarningAsync("Registering this member failed")).ShouldContain("certificate");
    }

    [Fact]
    public void An_empty_CA_file_is_rejected_instead_of_falling_back_to_system_CAs()
    {
        File.WriteAllText(_certificates.Authority, "");

        Should.Throw<ArgumentException>(() => _members.Join("a", OptionsWith(_certificates)))
            .Message.ShouldContain("has no certificate");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_renewal_of_an_expired_certificate_takes_effect_without_a_restart(bool isLogBroken)
    {
        var broken = new FakeLogCollectorOptions { OutputSink = _ => throw new IOException("The disk is full.") };
        if (isLogBroken) _members.Log = FakeLogCollector.Create(broken);
        _certificates.Write("client", TimeSpan.FromDays(-0.5));
        EtcdMembership a = _members.Join("a", OptionsWith(_certificates));
        await _members.WaitForWarningAsync("Registering this member failed");

        _certificates.Write("client", TimeSpan.FromDays(1));

        await a.JoinAsync(TestContext.Current.CancellationToken).WaitAsync(WaitTimeout, CancellationToken.None);
        await TestKit.Wait.UntilAsync(() => a.FoundingObstacle is null);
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
