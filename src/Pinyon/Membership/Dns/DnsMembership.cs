using System.Net;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Observation;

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
internal sealed class DnsMembership : IJoinedMembership, IPolledMembership, IAsyncDisposable
{
    /// <summary>
    /// The time between DNS lookups. It is fixed because .NET does not expose the TTL of a DNS record (decision 17).
    /// </summary>
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    /// <summary>How long a starting node waits for a member to reply at every resolved address.</summary>
    private static readonly TimeSpan LongestJoin = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The time between DNS lookups while this node is joining, and the minimum time between any two lookups. It is
    /// short because other members may be starting too.
    /// </summary>
    private static readonly TimeSpan JoinInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// The number of DNS lookups after which all known addresses are probed again, because a container can take over
    /// the address of another one.
    /// </summary>
    private const int AskAgain = 12;

    private readonly Member _self;
    private readonly HostPort _name;
    private readonly Func<string, CancellationToken, Task<IPAddress[]>> _resolve;
    private readonly IMemberProbe _probe;
    private readonly TimeProvider _time;
    private readonly long _start;
    private readonly ILogger _logger;
    private readonly ListedMembers _members;
    private readonly Dictionary<IPAddress, Member> _known = [];
    private readonly TaskCompletionSource _found = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _ended = new();
    private readonly CancellationTokenSource _nameTaken = new();
    private readonly Task _running;
    private volatile TaskCompletionSource _news = new();

    /// <summary>Creates the provider and starts resolving the DNS name in the background.</summary>
    /// <param name="self">This node, with the address at which other members reach it.</param>
    /// <param name="name">The DNS name to resolve, and the peer port on which all members listen.</param>
    /// <param name="probe">Identifies the member at each resolved address.</param>
    /// <param name="loggers">The logger factory for reporting failed lookups, or null to log nothing.</param>
    /// <param name="time">The time provider, or null to use the system clock.</param>
    /// <exception cref="ArgumentException">
    /// The weight of <paramref name="self"/> is not 1. Other members cannot learn a weight through DNS, so they would
    /// assign the slots differently.
    /// </exception>
    public DnsMembership(
        Member self, HostPort name, IMemberProbe probe, ILoggerFactory? loggers = null, TimeProvider? time = null)
        : this(self, name, probe, loggers, time, System.Net.Dns.GetHostAddressesAsync)
    {
    }

    /// <inheritdoc cref="DnsMembership(Member, HostPort, IMemberProbe, ILoggerFactory?, TimeProvider?)"/>
    internal DnsMembership(
        Member self,
        HostPort name,
        IMemberProbe probe,
        ILoggerFactory? loggers,
        TimeProvider? time,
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
        _time = time ?? TimeProvider.System;
        _start = _time.GetTimestamp();
        _logger = new QuietLogger((loggers ?? NullLoggerFactory.Instance).CreateLogger<DnsMembership>());
        // The start time serves as the run ID, so in a name conflict the older node has the lower ID.
        _self = self with { Instance = (ulong)_time.GetUtcNow().UtcTicks };
        _members = new ListedMembers(_self, probe, Interval, _time);
        _running = RunAsync();
    }

    /// <inheritdoc/>
    public MembershipSnapshot Current => _members.Current;

    /// <inheritdoc/>
    public CancellationToken NameTaken => _nameTaken.Token;

    /// <inheritdoc/>
    public IAsyncEnumerable<MembershipSnapshot> WatchAsync(CancellationToken cancellationToken) =>
        _members.WatchAsync(cancellationToken);

    /// <inheritdoc/>
    public async Task JoinAsync(CancellationToken cancellationToken = default)
    {
        try
        {
            await _found.Task.WaitAsync(LongestJoin, _time, cancellationToken);
        }
        catch (TimeoutException)
        {
            // End the join, so that later name conflicts are logged instead of thrown. If a conflict was detected just
            // now, the await throws it to this caller.
            if (!_found.TrySetResult()) await _found.Task;
            DnsLog.Incomplete(_logger, _name.Host);
        }
    }

    /// <inheritdoc/>
    public Task LeaveAsync()
    {
        _members.Leave();
        return Task.CompletedTask;
    }

    void IPolledMembership.LookSoon() => _news.TrySetResult();

    /// <summary>Stops the DNS lookups and the probing of members.</summary>
    public async ValueTask DisposeAsync()
    {
        await _ended.CancelAsync();
        await _running;
        _members.Dispose();
    }

    private async Task RunAsync()
    {
        bool hasFailed = false;
        for (int turn = 0; !_ended.IsCancellationRequested; turn++)
        {
            _news = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            try
            {
                if (await LookAsync(asksAll: turn % AskAgain == 0)) _found.TrySetResult();
                hasFailed = false;
            }
            catch (NameTakenException conflict)
            {
                if (!_found.TrySetException(conflict)) DnsLog.NameTaken(_logger, conflict.Message);
                _nameTaken.Cancel();
                return;
            }
            catch (Exception fault)
            {
                if (_ended.IsCancellationRequested) return;
                if (!hasFailed) DnsLog.Failed(_logger, _name.Host, fault.Message);
                hasFailed = true;
            }

            bool isJoining = !_found.Task.IsCompleted && _time.GetElapsedTime(_start) < LongestJoin;
            // Requests for an early poll never shorten the delay below this minimum.
            var soonest = Task.Delay(JoinInterval, _time, _ended.Token);
            Task usual = isJoining ? soonest : Task.Delay(Interval, _time, _ended.Token);
            await Task.WhenAny(usual, Task.WhenAll(soonest, _news.Task));
        }
    }

    /// <summary>
    /// Resolves the DNS name, probes the new addresses (or all addresses if <paramref name="asksAll"/> is set), and
    /// updates the member list.
    /// </summary>
    /// <returns>True if a member has been identified at every resolved address.</returns>
    private async Task<bool> LookAsync(bool asksAll)
    {
        IPAddress[] addresses = await _resolve(_name.Host, _ended.Token);

        // Forget the addresses that DNS no longer lists, because they may belong to another member when they reappear.
        foreach (IPAddress gone in _known.Keys.Except(addresses)) _known.Remove(gone);
        IPAddress[] asked = [.. addresses.Where(address => asksAll || !_known.ContainsKey(address)).Distinct()];
        Member?[] found = await Task.WhenAll(asked.Select(AskAsync));
        for (int i = 0; i < asked.Length; i++)
        {
            if (found[i] is not { } member) continue;
            if (_known.GetValueOrDefault(asked[i])?.Name != member.Name) await CheckOldAddressesAsync(member.Name);
            _known[asked[i]] = member;
        }

        _members.Replace(MembersAt(addresses));
        return addresses.All(_known.ContainsKey);
    }

    /// <summary>
    /// Probes the previous addresses of a member that has replied at a new address, and removes or updates them. DNS
    /// may still list the old addresses.
    /// </summary>
    private async Task CheckOldAddressesAsync(string name)
    {
        foreach ((IPAddress address, _) in _known.Where(known => known.Value.Name == name).ToArray())
        {
            if (await AskAsync(address) is { } there) _known[address] = there;
            else _known.Remove(address);
        }
    }

    /// <summary>
    /// Returns the members known at the given addresses, sorted by host. The stable order prevents a member with two
    /// addresses from alternating between them.
    /// </summary>
    private IEnumerable<Member> MembersAt(IPAddress[] addresses) => addresses
        .Select(address => _known.GetValueOrDefault(address))
        .OfType<Member>()
        .OrderBy(member => member.Address.Host, StringComparer.Ordinal);

    private async Task<Member?> AskAsync(IPAddress address)
    {
        Member? member = await _probe.AskAsync(new HostPort(address.ToString(), _name.Port), _ended.Token);
        if (member is null) return null;
        if (member.Name == _self.Name && member.Instance != 0 && member.Instance < _self.Instance)
        {
            throw new NameTakenException(member);
        }

        // Omit the run ID, because this provider does not detect a restart at the same address.
        return member with { Instance = 0 };
    }
}
