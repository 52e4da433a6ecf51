using Pinyon.Analysis;
using Pinyon.Cluster;
using Pinyon.Messages;

namespace Pinyon.Requests;

/// <summary>Sends the requests of a group's staleness audit, and audits the group's loader in the background.</summary>
internal sealed class AuditClient
{
    private readonly RequestRouter _router;
    private readonly NodeContext _node;

    public AuditClient(RequestRouter router, NodeContext node)
    {
        _router = router;
        _node = node;
        Auditor = new(router.LocalGroup.Options, router.LocalGroup.Analyzer, GetVersionAsync, node.Tasks, node.Time);
        router.LocalGroup.Analyzer.HitSampled = Offer;
    }

    public StalenessAuditor Auditor { get; }

    /// <summary>Starts to compare a key's entry with the result of the loader, if an audit is due.</summary>
    public void Offer(ReadOnlySpan<byte> key, long weight)
    {
        if (_router.LocalGroup.HasLoader && Auditor.Selects(weight)) Start(new CacheKey(key.ToArray()));
    }

    private void Start(CacheKey key) =>
        _node.Tasks.Run(() => Auditor.RunAsync(key, () => ReadAsync(key), () => LoadAsync(key)));

    private async Task<(ulong, byte[]?)> ReadAsync(CacheKey key)
    {
        var item = new PeerItem(key) { ReadOptions = new() { MaxLength = StalenessAuditor.MaxValueBytes } };
        _router.LocalGroup.Counters.Gets.Add(1);
        PeerResult entry = await _router.ExecuteAsync(PeerOperation.Get, item, _node.Tasks.Stopping);
        return entry is { Status: PeerStatus.Found, OmittedLength: 0, CacheStatus.IsStale: false }
            ? (entry.Version, entry.Value.ToArray())
            : default;
    }

    private async Task<byte[]?> LoadAsync(CacheKey key)
    {
        LoadResult result = await _router.LocalGroup.InvokeLoaderAsync(key, _router.CreateDeadline().Remaining);
        if (result.IsFailure) throw new CacheException(CacheFailure.LoadFailed, result.Message);
        return result.Status is LoadStatus.Found ? result.Bytes.ToArray() : null;
    }

    private async ValueTask<ulong> GetVersionAsync(CacheKey key, CancellationToken cancellationToken)
    {
        try
        {
            PeerResult entry = await _router.ExecuteAsync(PeerOperation.Explain, new PeerItem(key), cancellationToken);
            return entry.IsExpired ? 0 : entry.Version;
        }
        catch (CacheException)
        {
            return 0;
        }
    }
}
