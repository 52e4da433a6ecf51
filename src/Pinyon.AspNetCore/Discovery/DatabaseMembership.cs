using System.Security.Cryptography;
using Microsoft.Extensions.Logging;
using Pinyon.Diagnostics;
using Pinyon.Membership.Polling;
using Pinyon.Peering;
using Pinyon.Peering.Identity;

namespace Pinyon.AspNetCore.Discovery;

/// <summary>
/// A membership provider that takes the members' addresses, and the fingerprints of their certificates, from a table
/// in the application's database. See docs/internals/decisions.md#database-discovery.
/// </summary>
/// <remarks>While the table cannot be read, the latest rows stay in effect.</remarks>
internal sealed class DatabaseMembership : PollingMembership, IDiscovery, IMemberRegistry, IIntroductionReceiver
{
    /// <summary>Stands for the table in the handshake, where an introduction needs a common address.</summary>
    public static readonly HostPort CommonAddress = new("database", 1);

    private readonly string _tableName;
    private readonly MemberTablePoller _poller;
    private readonly RegisteredIntroducer _introducer;
    private readonly FingerprintCredentials? _credentials;
    private readonly CancellationTokenSource _portClosed = new();
    private readonly TimeProvider _time;
    private Task? _polling;
    private Task? _unregistering;

    /// <summary>For each row of the latest read, the time at which this node first read it.</summary>
    private volatile Dictionary<(string Id, string Address), long> _firstReadAt = [];

    /// <summary>Creates the provider, which uses the table once <c>JoinAsync</c> has been called.</summary>
    /// <param name="self">This node, with the address at which other members reach it.</param>
    /// <param name="cluster">The cluster's name.</param>
    /// <param name="table">The table.</param>
    /// <param name="identity">This node's credentials. Without a secret or a CA, they receive the fingerprints.</param>
    /// <param name="introducer">Identifies the member at an address, and introduces this node to it.</param>
    /// <param name="logger">Receives the failures.</param>
    /// <param name="time">The clock.</param>
    public DatabaseMembership(
        Member self,
        string cluster,
        IMemberTable table,
        PeerIdentity identity,
        RegisteredIntroducer introducer,
        ILogger logger,
        TimeProvider time)
        : base(self, introducer, logger, time)
    {
        string id = RandomNumberGenerator.GetHexString(32, lowercase: true);
        var own = new MemberRow(id, cluster, self.Name, $"{self.Address}", Fingerprint: null, Version: 0);
        _tableName = table.Name;
        _time = time;

        // Otherwise a forged row would suffice to receive entries, even through a firewall that admits nobody.
        Addresses.RequiresIntroductions = true;
        _poller = new MemberTablePoller(table, own, Logger, time)
        {
            GetFingerprint = () =>
                FingerprintCredentials.GetFingerprint(identity.Credentials.LocalCertificate.TargetCertificate),
        };
        _introducer = introducer;
        _introducer.OnUnknownCertificate = _poller.RequestRead;
        _credentials = identity.Credentials as FingerprintCredentials;
        _credentials?.OnUnknownCertificate = _poller.RequestRead;
    }

    IMemberRegistry IDiscovery.Registry => this;

    public IEnumerable<HostPort> ReportedAddresses => Addresses.ReportedAddresses;

    // An application may create its database only after it has started.
    protected override bool IsJoinOver => _poller.Failure is not null
        || (base.IsJoinOver && !SilentAddresses.Any() && Addresses.OneWayAddresses is []);

    private IEnumerable<HostPort> RegisteredAddresses => _poller.Rows
        .Select(row => HostPort.TryParse(row.Address, out HostPort address) ? address : (HostPort?)null)
        .OfType<HostPort>();

    private IEnumerable<HostPort> OtherAddresses => RegisteredAddresses.Where(address => address != Self.Address);

    private IEnumerable<HostPort> SilentAddresses => Addresses.SilentAddresses.Intersect(OtherAddresses);

    public string? FindFoundingObstacle(IReadOnlyCollection<HostPort> answered)
    {
        if (!_poller.IsRegistered) return $"This node is not registered in {_tableName}. {_poller.Failure}";
        if (_poller.IsTruncated) return $"The table {_tableName} has more rows than this node reads. Delete them all.";

        string expiry = $"The row of an ended process expires after {MemberTablePoller.ExpiryTime.TotalSeconds} s.";
        HostPort[] awaited = [.. OtherAddresses.Except(answered)];
        if (awaited.Length > 0)
        {
            return (FindOneWayLink() ?? FindSilence(awaited)) is { } cause
                ? $"A cluster may be running without this node. {cause} {expiry}"
                : $"This node waits for the instance at {awaited[0]}. {expiry}";
        }

        // Only one of these processes can have answered.
        return RegisteredAddresses.GroupBy(address => address).FirstOrDefault(rows => rows.Count() > 1) is { } shared
            ? $"This node waits for the row of an earlier process at {shared.Key}. {expiry} If the wait lasts, several "
                + "instances have that address, and need an AdvertisedEndpoint."
            : null;
    }

    IReadOnlyList<HostPort>? IIntroductionReceiver.OnIntroduction(Member sender)
    {
        if (_introducer.IsRegistered(sender)) return OnIntroduction(sender);

        // The sender may have just written its row. A reply without addresses tells it that it was ignored.
        _poller.RequestRead();
        return null;
    }

    /// <summary>Deletes this process's row. The peer port must be closed, or a newcomer could miss this node.</summary>
    public Task UnregisterAsync() => _unregistering ??= StopPollingAsync();

    public override async ValueTask DisposeAsync()
    {
        CallerContext.LeaveInAsyncMethod();
        await UnregisterAsync();
        await base.DisposeAsync();
    }

    protected override async Task<IEnumerable<HostPort>?> ListAsync(CancellationToken cancellationToken)
    {
        _polling ??= _poller.RunAsync(OnRead, _portClosed.Token);
        await _poller.Polled.WaitAsync(cancellationToken);

        // The others may have deleted this node's row. Without its own address, it keeps introducing itself to them.
        return _poller.IsRegistered ? RegisteredAddresses : OtherAddresses;
    }

    protected override string? FindProblem()
    {
        if (_poller.Failure is { } failure)
        {
            return $"This node cannot admit new instances, because it cannot use the table {_tableName}. {failure}";
        }

        return FindSilence(SilentAddresses) ?? FindOneWayLink();
    }

    private async Task StopPollingAsync()
    {
        await _portClosed.CancelAsync();
        if (_polling is not null) await _polling.CompletesWithinAsync(MemberTablePoller.PollTimeout, _time, default);
    }

    // Two instances accept each other only when each has read the other's row, so a new row's silence is no fault.
    private HostPort[] SelectOverdue(IEnumerable<HostPort> addresses)
    {
        HashSet<string> overdue = [.. _firstReadAt
            .Where(row => _time.GetElapsedTime(row.Value) >= StartupTolerance.Duration)
            .Select(row => row.Key.Address)];
        return [.. addresses.Where(address => overdue.Contains($"{address}"))];
    }

    private string? FindSilence(IEnumerable<HostPort> silent) => SelectOverdue(silent) is [var other, ..]
        ? $"The instance at {other} does not answer. If it is running, check that it can use the database, and open "
            + $"the TCP ports {other} and {Self.Address} between the instances."
        : null;

    private string? FindOneWayLink() => SelectOverdue(Addresses.OneWayAddresses) is [var other, ..]
        ? $"The instance at {other} has not connected to this one. Open the TCP port {Self.Address} to it."
        : null;

    private void OnRead(MemberRow[] rows)
    {
        long now = _time.GetTimestamp();
        _firstReadAt = rows.Select(row => (row.Id, row.Address))
            .ToDictionary(row => row, row => _firstReadAt.GetValueOrDefault(row, now));
        _introducer.Register(rows);
        foreach (MemberRow row in rows.Where(row => row.Fingerprint is not null))
        {
            _credentials?.Trust(row.Fingerprint!, row.Name);
        }

        RequestPoll();
    }
}
