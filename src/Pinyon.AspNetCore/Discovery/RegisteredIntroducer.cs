using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Pinyon.Messages;
using Pinyon.Peering;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Identity;

namespace Pinyon.AspNetCore.Discovery;

/// <summary>
/// Introduces this node only to the processes that have had a row in its member table, and that prove the row's
/// fingerprint if it has one. This class is thread-safe.
/// </summary>
/// <remarks>
/// A peer secret does not suffice, because a system with a restored copy of the database may have it too. The peer
/// port itself cannot require a row, because clients have none.
/// </remarks>
/// <param name="peering">The settings of peer connections, which must have an identity.</param>
internal sealed class RegisteredIntroducer(PeeringOptions peering) : IMemberIntroducer
{
    /// <summary>The most addresses to remember. The one that was read longest ago is forgotten first.</summary>
    private const int MaxAddresses = 10_000;

    private readonly Lock _lock = new();
    private readonly Dictionary<HostPort, (MemberRow[] Rows, long Sequence)> _registrations = [];
    private long _sequence;

    /// <summary>Called when a process's certificate matches no row. It must not block.</summary>
    public Action? OnUnknownCertificate { get; set; }

    /// <summary>Replaces the rows of the addresses in <paramref name="rows"/>, and keeps all others.</summary>
    public void Register(MemberRow[] rows)
    {
        lock (_lock)
        {
            foreach (IGrouping<string, MemberRow> group in rows.GroupBy(row => row.Address, StringComparer.Ordinal))
            {
                if (!HostPort.TryParse(group.Key, out HostPort address)) continue;

                _registrations[address] = ([.. group], ++_sequence);
                if (_registrations.Count <= MaxAddresses) continue;
                _registrations.Remove(_registrations.MinBy(each => each.Value.Sequence).Key);
            }
        }
    }

    /// <summary>Returns whether a row has the name and the address of a node.</summary>
    public bool IsRegistered(Member member) => FindRows(member.Address).Any(row => row.Name == member.Name);

    /// <inheritdoc/>
    /// <remarks>Also returns null if the other process has ignored the introduction.</remarks>
    public async ValueTask<IntroductionReply?> IntroduceAsync(
        Member self, HostPort address, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(2 * peering.ConnectTimeout, peering.TimeProvider);
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            return await ExchangeAsync(self, address, cancellation.Token);
        }
        catch (Exception exception) when (exception is SocketException or IOException or AuthenticationException
            || (exception is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            return null;
        }
    }

    private MemberRow[] FindRows(HostPort address)
    {
        lock (_lock) return _registrations.GetValueOrDefault(address).Rows ?? [];
    }

    private async Task<IntroductionReply?> ExchangeAsync(
        Member self, HostPort address, CancellationToken cancellationToken)
    {
        // 1. Verify the certificate first, because the introduction lets the other process count this one as a member.
        await using var stream = (SslStream)await PeerSocket.ConnectAsync(
            address, peering.Resolver, peering.Identity, name: null, cancellationToken);
        using X509Certificate certificate = stream.RemoteCertificate!;
        string fingerprint = FingerprintCredentials.GetFingerprint(certificate);
        MemberRow[] rows = Array.FindAll(FindRows(address), row => (row.Fingerprint ?? fingerprint) == fingerprint);
        if (rows.Length == 0)
        {
            OnUnknownCertificate?.Invoke();
            return null;
        }

        // 2. Exchange the hello messages.
        HelloMessage hello = await HelloExchange.RunAsync(
            stream, peering.Verifier, new HelloRecipient(address), self, cancellationToken);
        PeerHello peer = hello.Peer;
        bool isRegistered = Member.IsValidName(peer.Name) && rows.Any(row => row.Name == peer.Name);
        bool isIgnored = hello is { KnownAddresses: null, RejectionReason: "" };
        if (!isRegistered || isIgnored) return null;

        var member = new Member(peer.Name, address.ToString())
        {
            RunId = peer.RunId,
            ProtocolVersion = peer.MaxVersion,
            Zone = peer.Zone,
        };
        return new IntroductionReply(member, hello.KnownAddresses);
    }
}
