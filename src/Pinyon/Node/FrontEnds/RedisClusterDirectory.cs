using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Pinyon.Placement;
using Pinyon.Reports;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.FrontEnds;

/// <summary>
/// Publishes the address of this node's cluster-mode port in the node's report, and looks up the addresses of the other
/// members. It sends requests only while cluster-aware clients use this node.
/// </summary>
internal sealed class RedisClusterDirectory(ViewPublisher views, ReportCollector reports, NodeContext node)
    : IReportSource
{
    /// <summary>The number of members after a slot's owner that can serve the slot's clients instead.</summary>
    public const int MaxFallbackNodes = ClusterView.MaxFallbackNodes;

    public const int SlotCount = KeySlot.Count;

    /// <summary>The minimum time between two rounds of <see cref="RefreshAsync"/>.</summary>
    public static readonly TimeSpan RefreshInterval = TimeSpan.FromSeconds(1);

    /// <summary>How long <see cref="RefreshAsync"/> waits. It is long enough for a ping to time out.</summary>
    public static readonly TimeSpan RefreshTimeout = TimeSpan.FromSeconds(1.5);

    private readonly ConditionalWeakTable<MemberLink, ClusterPortLookup> _members = new();
    private readonly TimeProvider _time = node.TimeProvider;
    private readonly OrderedLock _lock = new();
    private volatile OwnPort? _ownPort;
    private Task? _refresh;
    private long _refreshedAt;

    /// <summary>The address at which clients reach this node's cluster-mode port.</summary>
    public HostPort OwnAddress => _ownPort?.Address ?? views.Current.Self.Address;

    /// <summary>Returns the slot that cluster-aware clients compute for a key.</summary>
    public static int GetSlot(ReadOnlySpan<byte> key) => KeySlot.Of(key, useHashTags: true);

    /// <summary>Sets this node's address. Other members send clients there only while the port is open.</summary>
    public void Advertise(HostPort address, bool isOpen) => _ownPort = new OwnPort(address, isOpen);

    public MemberReport AddTo(MemberReport report, bool diagnose) => _ownPort is { } port
        ? report with { RespClusterAddress = port.Address.ToString(), IsRespClusterPortOpen = port.IsOpen }
        : report;

    /// <summary>Returns the address of the other member that serves a slot's clients, or null for this node.</summary>
    public HostPort? FindOtherOwner(int slot)
    {
        ClusterView view = views.Current;
        if (view.IsServing(slot)) return null;
        MemberLink? owner = view.GetOwnerLink(slot);
        if (views.LocalState.IsLeaving) owner ??= view.FindLink(view.GetCurrentOwner(slot).Name);
        return owner is null ? null : Find(owner);
    }

    /// <summary>
    /// Returns the members, each member's address (null if it takes no clients), and the
    /// <see cref="SlotTable.MemberAt"/> of the same view.
    /// </summary>
    public (IReadOnlyList<Member> Members, HostPort?[] Addresses, Func<int, int, int> MemberAt) List()
    {
        ClusterView view = views.Current;
        HostPort? own = views.LocalState.IsLeaving ? null : OwnAddress;
        HostPort?[] addresses =
            [.. view.Members.Select(each => view.FindLink(each.Name) is { } link ? Find(link) : own)];
        return (view.Members, addresses, view.Slots.MemberAt);
    }

    /// <summary>
    /// Returns the address to which a member's clients can be sent, or null if there is none or it is not known yet.
    /// Never waits: a missing or old address is requested in the background.
    /// </summary>
    private HostPort? Find(MemberLink link)
    {
        if (!link.CanAcceptSlots) return null;
        ClusterPortLookup cache = GetCache(link);
        _ = cache.UpdateAsync();
        return cache.Address;
    }

    /// <summary>
    /// Requests the missing addresses, and pings the members. A node whose clients send each command to the owner has
    /// no traffic to the other members, and would otherwise not notice that one of them is down.
    /// </summary>
    [SuppressMessage("Usage", "MA0100", Justification = OrderedLock.TaskOutlivesLock)]
    public Task RefreshAsync()
    {
        using (_lock.Enter())
        {
            if (_refresh is not null && _time.GetElapsedTime(_refreshedAt) < RefreshInterval) return _refresh;
            _refreshedAt = _time.GetTimestamp();
            return _refresh = RunRefreshAsync();
        }
    }

    private async Task RunRefreshAsync()
    {
        await IoThread.LeaveAsync(); // Let the caller release the lock.
        List<Task> requests = [];
        foreach (MemberLink link in views.Current.Links.Where(link => link.CanAcceptSlots))
        {
            requests.Add(link.ProbeAsync());
            requests.Add(GetCache(link).UpdateAsync());
        }

        await Task.WhenAll(requests).CompletesWithinAsync(RefreshTimeout, _time, CancellationToken.None);
    }

    private ClusterPortLookup GetCache(MemberLink link) => _members.TryGetValue(link, out ClusterPortLookup? cache)
        ? cache
        : _members.GetValue(link, key => new ClusterPortLookup(key, reports, _time));

    private sealed record OwnPort(HostPort Address, bool IsOpen);
}
