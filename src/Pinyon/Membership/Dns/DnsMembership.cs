using System.Net;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Observation;

namespace Pinyon.Membership.Dns;

/// <summary>The members at the addresses of one DNS name, such as a service of Compose or a headless one of Kubernetes.
/// </summary>
/// <remarks>
/// The name is resolved every five seconds, and when a member starts. Each new address is asked which member is there,
/// so that slots follow names and not addresses. A name that cannot be resolved changes nothing.
/// </remarks>
internal sealed class DnsMembership : IJoinedMembership, IPolledMembership, IAsyncDisposable
{
    /// <summary>.NET does not tell how long an answer is valid (decision 17).</summary>
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    /// <summary>How long a start waits until a member answers at each of the addresses.</summary>
    private static readonly TimeSpan LongestJoin = TimeSpan.FromSeconds(5);

    /// <summary>How often it looks until then: others may be starting too.</summary>
    private static readonly TimeSpan JoinInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>After so many answers an address is asked again: containers get each other's addresses.</summary>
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

    /// <summary>Begins to look for members.</summary>
    /// <param name="self">This node, with the address at which others reach it.</param>
    /// <param name="name">The name, and the port at which all members listen for peers.</param>
    /// <param name="probe">Asks addresses which member is there.</param>
    /// <param name="loggers">Where it is logged that the name cannot be resolved; null: nowhere.</param>
    /// <param name="time">The clock; null: the system's.</param>
    /// <exception cref="ArgumentException">This node has a weight, by which it alone would deal the slots.</exception>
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
            throw new ArgumentException("The others cannot learn a weight by DNS; leave it at 1.", nameof(self));
        }

        _name = name;
        _resolve = resolve;
        _probe = probe;
        _time = time ?? TimeProvider.System;
        _start = _time.GetTimestamp();
        _logger = new QuietLogger((loggers ?? NullLoggerFactory.Instance).CreateLogger<DnsMembership>());
        _self = self with { Instance = (ulong)_time.GetUtcNow().UtcTicks };   // the older of two has the lower one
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
            // A conflict that shows from now on is logged; one that came just now is this caller's.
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

    /// <summary>Looks for members no more.</summary>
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
            var soonest = Task.Delay(JoinInterval, _time, _ended.Token);   // however much news there is
            Task usual = isJoining ? soonest : Task.Delay(Interval, _time, _ended.Token);
            await Task.WhenAny(usual, Task.WhenAll(soonest, _news.Task));
        }
    }

    /// <summary>Resolves the name, and asks the addresses that are new.</summary>
    /// <returns>Whether a member is known at each of them.</returns>
    private async Task<bool> LookAsync(bool asksAll)
    {
        IPAddress[] addresses = await _resolve(_name.Host, _ended.Token);

        // An address that was missing for a while may have another member when it comes back.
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

    /// <summary>A member has answered at a new address, and DNS may still list its old one.</summary>
    private async Task CheckOldAddressesAsync(string name)
    {
        foreach ((IPAddress address, _) in _known.Where(known => known.Value.Name == name).ToArray())
        {
            if (await AskAsync(address) is { } there) _known[address] = there;
            else _known.Remove(address);
        }
    }

    /// <summary>In the same order each time: a member with two addresses must not move from one to the other.</summary>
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

        return member with { Instance = 0 };   // a restart in place changes no address, and is not seen
    }
}
