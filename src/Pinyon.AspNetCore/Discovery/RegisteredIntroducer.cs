using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Pinyon.Peering;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Identity;

namespace Pinyon.AspNetCore.Discovery;

/// <summary>
/// Introduces this node only to the processes that have had a row in its member table, and that prove the row's
/// fingerprint. This class is thread-safe.
/// </summary>
/// <remarks>
/// A peer secret does not suffice, because a system with a restored copy of the database may have it too. The peer
/// port itself cannot require a row, because clients have none.
/// </remarks>
/// <param name="transport">Opens the peer connections, and must have an identity.</param>
internal sealed class RegisteredIntroducer(PeerTransport transport) : IMemberIntroducer
{
    /// <summary>The most addresses to remember. The one that was read longest ago is forgotten first.</summary>
    private const int MaxAddresses = 10_000;

    private readonly OrderedLock _lock = new();
    private readonly Dictionary<HostPort, (MemberRow[] Rows, long Sequence)> _registrations = [];
    private long _sequence;

    /// <summary>Called when a process's certificate matches no row. It must not block.</summary>
    public Action? OnUnknownCertificate { get; set; }

    /// <summary>Replaces the rows of the addresses in <paramref name="rows"/>, and keeps all others.</summary>
    public void Register(MemberRow[] rows)
    {
        using (_lock.Enter())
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
    public ValueTask<IntroductionReply?> IntroduceAsync(
        Member self, HostPort address, CancellationToken cancellationToken) =>
        transport.CreateProbe(Admit).IntroduceAsync(self, address, cancellationToken);

    private MemberRow[] FindRows(HostPort address)
    {
        using (_lock.Enter()) return _registrations.GetValueOrDefault(address).Rows ?? [];
    }

    // The certificate is verified before the introduction, which lets the other process count this one as a member.
    private Predicate<HelloMessage>? Admit(HostPort address, Stream connection)
    {
        using X509Certificate certificate = ((SslStream)connection).RemoteCertificate!;
        string fingerprint = FingerprintCredentials.GetFingerprint(certificate);
        MemberRow[] rows = Array.FindAll(FindRows(address), row => row.Fingerprint == fingerprint);
        if (rows.Length > 0) return hello => !IsIgnored(hello) && rows.Any(row => row.Name == hello.Peer.Name);

        OnUnknownCertificate?.Invoke();
        return null;

        static bool IsIgnored(HelloMessage hello) => hello is { KnownAddresses: null, RejectionReason: "" };
    }
}
