using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;
using Pinyon.Messages;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;

namespace Pinyon.Peering.Tests.Identity;

/// <summary>Tests mutual authentication of members on peer connections.</summary>
public sealed class PeerIdentityTests : IAsyncLifetime
{
    private static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan Look = TimeSpan.FromSeconds(1);

    private readonly RecordingPeerHandler _handler = new();
    private readonly ManualTimeProvider _time = new();
    private readonly MemberFiles _owner = new();
    private readonly MemberFiles _caller = new();
    private readonly TestAuthority _authority = new();
    private readonly FakeLogCollector _log = new();
    private PeerHost? _host;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask InitializeAsync() => default;

    public async ValueTask DisposeAsync()
    {
        if (_host is not null) await _host.DisposeAsync();
        _owner.Dispose();
        _caller.Dispose();
        _authority.Dispose();
    }

    [Theory]
    [InlineData(10)]
    [InlineData(3_000_000)]
    public async Task A_member_with_the_same_secret_is_served(int length)
    {
        await StartAsync(MemberFiles.WithSecret("node1", MemberFiles.Secret));

        await SendAsync(MemberFiles.WithSecret("node2", MemberFiles.Secret), length);

        _handler.Requests.Count.ShouldBe(1);
    }

    [Theory]
    [InlineData("00", "11", false)]
    [InlineData("00", "00 11", true)]
    [InlineData("11 00", "00 11", true)]
    public async Task Members_need_at_least_one_common_secret_during_a_rotation(
        string owner, string asker, bool isAnswered)
    {
        await StartAsync(MemberFiles.WithSecret("node1", Secrets(owner)));

        Task asked = SendAsync(MemberFiles.WithSecret("node2", Secrets(asker)));

        if (isAnswered) await asked;
        else (await Should.ThrowAsync<PeerException>(asked)).Message.ShouldContain("not created with the cluster");
        _handler.Requests.Count.ShouldBe(isAnswered ? 1 : 0);
    }

    [Theory]
    [InlineData(10)]
    [InlineData(3_000_000)]
    public async Task A_member_with_an_unexpected_certificate_name_receives_no_request(int length)
    {
        await StartAsync(MemberFiles.WithSecret("node3", MemberFiles.Secret));

        var fault = await Should.ThrowAsync<PeerException>(
            SendAsync(MemberFiles.WithSecret("node2", MemberFiles.Secret), length));

        fault.Failure.ShouldBe(PeerFailure.Unreachable);
        fault.ToString().ShouldContain("its certificate is for node3");
        _handler.Requests.ShouldBeEmpty();
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Rotating_certificates_under_load_fails_no_request()
    {
        using var next = new TestAuthority();
        PeerIdentity owner = Begin(_owner, "node1");
        PeerIdentity asker = Begin(_caller, "node2");
        await StartAsync(owner);
        using var stop = new CancellationTokenSource();
        using var answered = new SemaphoreSlim(0);
        var load = Task.WhenAll(LoadAsync(asker, answered, stop.Token), LoadAsync(asker, answered, stop.Token));

        await ChangeAsync(files => files.WriteAuthorities(_authority, next), answered, load);
        string before = Thumbprint(owner);
        _owner.WriteCertificate(next.Issue("node1"));
        _caller.WriteCertificate(next.Issue("node2"));
        await ChangeAsync(_ => { }, answered, load);
        await ChangeAsync(files => files.WriteAuthorities(next), answered, load);

        await stop.CancelAsync();
        await load;
        Thumbprint(owner).ShouldNotBe(before);
        _log.DetailedLines.ShouldBeEmpty();
    }

    [Theory]
    [InlineData(true, 10)]
    [InlineData(true, 100_000)]
    [InlineData(false, 10)]
    [InlineData(false, 100_000)]
    public async Task Withdrawing_the_secret_on_either_side_closes_open_connections(bool isOwner, int length)
    {
        await StartAsync(BeginWithSecret(_owner, "node1"));
        using PeerTransport transport = CreateTransport(BeginWithSecret(_caller, "node2"));
        using IPeer peer = Connect(transport);
        await SendAsync(peer, length);

        WriteSecrets(isOwner ? _owner : _caller, "11");

        await Should.ThrowAsync<PeerException>(SendAsync(peer, length));
        _handler.Requests.Count.ShouldBe(1);
    }

    [Fact]
    public async Task Withdrawing_a_certificate_authority_closes_open_connections()
    {
        using var next = new TestAuthority();
        await StartAsync(Begin(_owner, "node1"));
        using PeerTransport transport = CreateTransport(Begin(_caller, "node2"));
        using IPeer peer = Connect(transport);
        await SendAsync(peer, 10);

        // The caller would refuse the new certificate, so this request proves that its connection has stayed open.
        _owner.WriteCertificate(next.Issue("node1"));
        _owner.WriteAuthorities(_authority, next);
        _time.Advance(2 * Look);
        await SendAsync(peer, 10);

        _owner.WriteAuthorities(next);
        _time.Advance(2 * Look);
        await Should.ThrowAsync<PeerException>(SendAsync(peer, 10));
    }

    [Theory]
    [InlineData(10)]
    [InlineData(100_000)]
    public async Task Rotating_the_secret_in_three_steps_fails_no_request(int length)
    {
        await StartAsync(BeginWithSecret(_owner, "node1"));
        using PeerTransport transport = CreateTransport(BeginWithSecret(_caller, "node2"));
        using IPeer peer = Connect(transport);
        await SendAsync(peer, length);

        foreach (string step in (string[])["00 11", "11 00", "11"])
        {
            foreach (MemberFiles files in (MemberFiles[])[_caller, _owner])
            {
                Task running = SendAsync(peer, length);
                WriteSecrets(files, step);
                await running;
                await SendAsync(peer, length);
            }
        }
    }

    [Fact]
    public void Unusable_credential_files_are_logged_once_and_the_old_identity_is_kept()
    {
        using PeerIdentity identity = Begin(_owner, "node1");
        string before = Thumbprint(identity);

        _owner.WriteCertificate(_authority.Issue("node7"));
        _time.Advance(10 * Look);

        Thumbprint(identity).ShouldBe(before);
        _log.DetailedLines.Single().ShouldContain("the certificate is for node7, not for node1");
    }

    [Fact]
    public void A_missing_secret_file_fails_startup() =>
        Should.Throw<InvalidDataException>(() => PeerIdentity.FromSecret("node1", _owner.SecretFile))
            .Message.ShouldContain(_owner.SecretFile);

    [Fact]
    public void A_secret_file_of_endless_length_fails_startup()
    {
        if (!File.Exists("/dev/zero")) Assert.Skip("This system has no such device.");

        Should.Throw<InvalidDataException>(() => PeerIdentity.FromSecret("node1", "/dev/zero"))
            .Message.ShouldContain("longer than 1048576 bytes");
    }

    private static string[] Secrets(string ends) => [.. ends.Split(' ').Select(end => MemberFiles.Secret[..^2] + end)];

    private static string Thumbprint(PeerIdentity identity)
    {
        X509Certificate2 own = identity.Credentials.LocalCertificate.TargetCertificate;
        return own.Thumbprint;
    }

    private PeerIdentity Begin(MemberFiles files, string name)
    {
        files.WriteAuthorities(_authority);
        files.WriteCertificate(_authority.Issue(name));
        return PeerIdentity.FromCertificate(
            name, files.Certificate, _log.CreateFactory(LogLevel.Warning), _time);
    }

    private async Task StartAsync(PeerIdentity identity) =>
        _host = await PeerHost.StartAsync(_handler, TestPeering.Untimed with { Identity = identity });

    private PeerIdentity BeginWithSecret(MemberFiles files, string name)
    {
        WriteSecrets(files, "00");
        return PeerIdentity.FromSecret(name, files.SecretFile, time: _time);
    }

    private void WriteSecrets(MemberFiles files, string ends)
    {
        File.WriteAllLines(files.SecretFile, Secrets(ends));
        _time.Advance(2 * Look);
    }

    private static PeerTransport CreateTransport(PeerIdentity identity) =>
        new(TestPeering.Untimed with { Identity = identity });

    private IPeer Connect(PeerTransport transport) =>
        ((IPeerTransport)transport).Connect(new Member("node1", _host!.Address.Authority));

    private async Task SendAsync(PeerIdentity identity, int length = 10)
    {
        using PeerTransport transport = CreateTransport(identity);
        using IPeer peer = Connect(transport);
        await SendAsync(peer, length);
    }

    private static async Task SendAsync(IPeer peer, int length)
    {
        PeerReply reply = await peer.SendAsync(PeerRequests.Set("k"u8, new byte[length]), LongTimeout, Token)
            .AsTask().WaitAsync(LongTimeout, Token);
        reply.Results.Single().Status.ShouldBe(PeerStatus.Found);
    }

    /// <summary>
    /// Sends requests until <paramref name="stopping"/> is cancelled, each time on a new peer connection.
    /// </summary>
    private async Task LoadAsync(PeerIdentity identity, SemaphoreSlim answered, CancellationToken stopping)
    {
        for (int i = 0; !stopping.IsCancellationRequested; i++)
        {
            await SendAsync(identity, i % 2 == 0 ? 10 : 100_000);
            answered.Release();
        }
    }

    private async Task ChangeAsync(Action<MemberFiles> change, SemaphoreSlim answered, Task load)
    {
        change(_owner);
        change(_caller);
        _time.Advance(2 * Look);
        while (answered.Wait(0, Token))
        {
        }

        for (int i = 0; i < 10; i++) await Task.WhenAny(answered.WaitAsync(Token), load).Unwrap();
    }
}
