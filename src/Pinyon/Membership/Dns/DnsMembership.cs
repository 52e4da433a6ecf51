using System.Collections.Concurrent;
using System.Net;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Blocking;
using Pinyon.Diagnostics;

namespace Pinyon.Membership.Dns;

/// <summary>
/// A membership provider that discovers the members from the IP addresses of one DNS name, such as a Docker Compose
/// service or a Kubernetes headless service.
/// </summary>
/// <remarks>
/// The name is resolved every five seconds, and also when a member starts. Each new address is probed for its member's
/// name, so that slots are assigned to names rather than addresses. If the DNS lookup fails, the member list is
/// unchanged.
/// </remarks>
internal sealed class DnsMembership
    : IJoinableMembershipProvider, IPollingMembershipProvider, IAsyncDisposable, IDisposable
{
    /// <summary>
    /// The time between DNS lookups. It is a fixed value because .NET does not expose the TTL of a DNS record.
    /// See docs/decisions/0017-gossip-of-our-own.md.
    /// </summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long a starting node waits until a member has replied at each IP address of the DNS name. After this time,
    /// the node starts with the members that it has found.
    /// </summary>
    private static readonly TimeSpan JoinTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The time between DNS lookups while this node is joining, and the minimum time between any two lookups. It is
    /// short because other members may be starting too.
    /// </summary>
    private static readonly TimeSpan MinPollInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// The number of DNS lookups after which all known IP addresses are probed again for their member's name. The
    /// probes are repeated because a new container can take over the address of an old one.
    /// </summary>
    private const int PollsPerFullProbe = 12;

    private readonly Member _self;
    private readonly HostPort _name;
    private readonly Func<string, CancellationToken, Task<IPAddress[]>> _resolve;
    private readonly IMemberProbe _probe;
    private readonly TimeProvider _time;
    private readonly long _start;
    private readonly ILogger _logger;
    private readonly DiscoveredMemberList _members;
    private readonly Dictionary<IPAddress, Member> _membersByAddress = [];

    /// <summary>The names of the members that have restarted since the last poll, and may have another zone.</summary>
    private readonly ConcurrentDictionary<string, bool> _restarted = new(StringComparer.Ordinal);

    private readonly TaskCompletionSource _joined = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _disposed = new();
    private readonly CancellationTokenSource _nameConflict = new();
    private readonly Task _pollTask;
    private volatile TaskCompletionSource _pollRequested = new();

    /// <summary>Creates the provider and starts resolving the DNS name in the background.</summary>
    /// <param name="self">This node, with the address at which other members reach it.</param>
    /// <param name="name">The DNS name to resolve, and the peer port on which all members listen.</param>
    /// <param name="probe">Identifies the member at each resolved address.</param>
    /// <param name="loggerFactory">The logger factory for reporting failed lookups, or null to log nothing.</param>
    /// <param name="timeProvider">The time provider, or null to use the system clock.</param>
    /// <exception cref="ArgumentException">
    /// The weight of <paramref name="self"/> is not 1. Other members cannot learn a weight through DNS, so they would
    /// assign the slots differently.
    /// </exception>
    public DnsMembership(
        Member self,
        HostPort name,
        IMemberProbe probe,
        ILoggerFactory? loggerFactory = null,
        TimeProvider? timeProvider = null)
        : this(self, name, probe, loggerFactory, timeProvider, System.Net.Dns.GetHostAddressesAsync)
    {
    }

    /// <inheritdoc cref="DnsMembership(Member, HostPort, IMemberProbe, ILoggerFactory?, TimeProvider?)"/>
    internal DnsMembership(
        Member self,
        HostPort name,
        IMemberProbe probe,
        ILoggerFactory? loggerFactory,
        TimeProvider? timeProvider,
        Func<string, CancellationToken, Task<IPAddress[]>> resolve)
    {
        ArgumentNullException.ThrowIfNull(self);
        ArgumentNullException.ThrowIfNull(probe);
        if (self.Weight != 1)
        {
            throw new ArgumentException(
                "DNS membership requires a weight of 1, because other members cannot learn a weight through DNS.",
                nameof(self));
        }

        _name = name;
        _resolve = resolve;
        _probe = probe;
        _time = timeProvider ?? TimeProvider.System;
        _start = _time.GetTimestamp();
        _logger = new NonThrowingLogger((loggerFactory ?? NullLoggerFactory.Instance).CreateLogger<DnsMembership>());
        // Use the start time as this node's run ID. If two nodes have the same name, comparing their run IDs then shows
        // which node started later and must stop.
        _self = self with { RunId = (ulong)_time.GetUtcNow().UtcTicks };
        _members = new DiscoveredMemberList(_self, probe, PollInterval, _time);
        _pollTask = RunAsync();
    }

    /// <inheritdoc/>
    public MembershipSnapshot Current => _members.Current;

    /// <inheritdoc/>
    public CancellationToken NameConflict => _nameConflict.Token;

    /// <inheritdoc/>
    public IAsyncEnumerable<MembershipSnapshot> WatchAsync(CancellationToken cancellationToken) =>
        _members.WatchAsync(cancellationToken);

    /// <inheritdoc/>
    public async Task JoinAsync(CancellationToken cancellationToken = default)
    {
        try
        {
            await _joined.Task.WaitAsync(JoinTimeout, _time, cancellationToken);
        }
        catch (TimeoutException)
        {
            // Mark the join as finished, so that a later name conflict is logged rather than thrown from this method.
            // If marking fails, the join has just finished by itself; await it to throw any name conflict that it
            // found.
            if (!_joined.TrySetResult()) await _joined.Task;
            DnsLog.JoinIncomplete(_logger, _name.Host);
        }
    }

    /// <inheritdoc/>
    public Task LeaveAsync()
    {
        _members.Leave();
        return Task.CompletedTask;
    }

    void IPollingMembershipProvider.RequestPoll(string startingMember)
    {
        if (Current.IndexOf(startingMember) >= 0) _restarted[startingMember] = true;
        _pollRequested.TrySetResult();
    }

    /// <summary>Stops the DNS lookups and the probing of members.</summary>
    public async ValueTask DisposeAsync()
    {
        await _disposed.CancelAsync();
        await _pollTask;
        _members.Dispose();
    }

    /// <inheritdoc cref="DisposeAsync"/>
    public void Dispose() => BlockingCall.Dispose(this);

    private async Task RunAsync()
    {
        bool hasFailed = false;
        for (int poll = 0; !_disposed.IsCancellationRequested; poll++)
        {
            _pollRequested = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            try
            {
                if (await PollAsync(probeAll: poll % PollsPerFullProbe == 0)) _joined.TrySetResult();
                hasFailed = false;
            }
            catch (NameConflictException conflict)
            {
                if (!_joined.TrySetException(conflict)) DnsLog.NameConflict(_logger, conflict.Message);
                _nameConflict.Cancel();
                return;
            }
            catch (Exception exception)
            {
                if (_disposed.IsCancellationRequested) return;
                if (!hasFailed) DnsLog.ResolutionFailed(_logger, _name.Host, exception.Message);
                hasFailed = true;
            }

            bool isJoining = !_joined.Task.IsCompleted && _time.GetElapsedTime(_start) < JoinTimeout;
            // Wait until the next regular lookup, or until an early lookup is requested. Always wait at least
            // MinPollInterval, so that frequent requests cannot flood the DNS server.
            var minDelay = Task.Delay(MinPollInterval, _time, _disposed.Token);
            Task regularDelay = isJoining ? minDelay : Task.Delay(PollInterval, _time, _disposed.Token);
            await Task.WhenAny(regularDelay, Task.WhenAll(minDelay, _pollRequested.Task));
        }
    }

    /// <summary>
    /// Resolves the DNS name, probes the new addresses and those of restarted members (or all addresses if
    /// <paramref name="probeAll"/> is set), and updates the member list.
    /// </summary>
    /// <returns>True if a member has been identified at every resolved address.</returns>
    private async Task<bool> PollAsync(bool probeAll)
    {
        IPAddress[] addresses = await _resolve(_name.Host, _disposed.Token);

        // Forget the addresses that DNS no longer lists, because they may belong to another member when they reappear.
        foreach (IPAddress gone in _membersByAddress.Keys.Except(addresses)) _membersByAddress.Remove(gone);
        string[] restarted = [.. _restarted.Keys.Where(name => _restarted.TryRemove(name, out _))];
        IPAddress[] toProbe = [.. addresses.Distinct().Where(address => probeAll
            || !_membersByAddress.TryGetValue(address, out Member? known)
            || restarted.Contains(known.Name))];
        Member?[] found = await Task.WhenAll(toProbe.Select(ProbeAsync));
        for (int i = 0; i < toProbe.Length; i++)
        {
            if (found[i] is not { } member) continue;
            if (_membersByAddress.GetValueOrDefault(toProbe[i])?.Name != member.Name)
            {
                await CheckOldAddressesAsync(member.Name);
            }

            _membersByAddress[toProbe[i]] = member;
        }

        _members.Replace(GetMembersAt(addresses));
        return addresses.All(_membersByAddress.ContainsKey);
    }

    /// <summary>
    /// Probes the addresses at which the member <paramref name="name"/> was known before it replied at a new address.
    /// DNS may still list these old addresses. Each one is assigned to the member that now replies there, or forgotten
    /// if none does.
    /// </summary>
    private async Task CheckOldAddressesAsync(string name)
    {
        foreach ((IPAddress address, _) in _membersByAddress.Where(known => known.Value.Name == name).ToArray())
        {
            if (await ProbeAsync(address) is { } occupant) _membersByAddress[address] = occupant;
            else _membersByAddress.Remove(address);
        }
    }

    /// <summary>
    /// Returns the members known at the given addresses, sorted by host. The stable order prevents a member with two
    /// addresses from alternating between them.
    /// </summary>
    private IEnumerable<Member> GetMembersAt(IPAddress[] addresses) => addresses
        .Select(address => _membersByAddress.GetValueOrDefault(address))
        .OfType<Member>()
        .OrderBy(member => member.Address.Host, StringComparer.Ordinal);

    private async Task<Member?> ProbeAsync(IPAddress address)
    {
        Member? member = await _probe.ProbeAsync(new HostPort(address.ToString(), _name.Port), _disposed.Token);
        if (member is null) return null;
        if (member.Name == _self.Name && member.RunId != 0 && member.RunId < _self.RunId)
        {
            throw new NameConflictException(member);
        }

        // Clear the run ID, which identifies one start of the member's process. This provider does not notice when a
        // member restarts at the same address, so a stored run ID could become outdated.
        return member with { RunId = 0 };
    }
}
