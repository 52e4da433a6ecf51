using System.Buffers.Binary;
using System.Security.Cryptography;
using Pinyon.Analysis;
using Pinyon.Entries;
using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.Values;

namespace Pinyon.Reports;

/// <summary>Sends the requests of a group's staleness audit, and audits the group's loader in the background.</summary>
internal sealed class LoaderAuditor
{
    private const string DigestProcedure = "digest";

    private readonly RequestRouter _router;
    private readonly NodeContext _node;

    public LoaderAuditor(RequestRouter router, NodeContext node)
    {
        _router = router;
        _node = node;
        LocalGroup group = router.LocalGroup;
        Auditor = new(group.Options.AuditRatio, group.Analyzer, GetVersionAsync, node.Tasks, node.Time);
        group.Analyzer.HitSampled = Offer;
    }

    public StalenessAuditor Auditor { get; }

    public static void Register(ProcedureTable procedures) => procedures.Register(DigestProcedure, Digest);

    /// <summary>Starts to compare a key's entry with the result of the loader, if an audit is due.</summary>
    private void Offer(ReadOnlySpan<byte> key, long weight)
    {
        if (_router.LocalGroup.HasLoader && Auditor.Selects(weight)) Start(new CacheKey(key.ToArray()));
    }

    // Returns an entry's version and the hash of its value, or nothing. Unlike a get, this does not count as a hit.
    private static ReadOnlyMemory<byte> Digest(IProcedureView view, ReadOnlyMemory<byte> key)
    {
        bool exists = view.TryPeek(key.Span, out EntryMetadata entry);
        if (!exists || entry.Length > StalenessAuditor.MaxValueBytes) return default;
        if (entry.Attributes.Type is EntryType.File) return default;

        byte[] value = new byte[entry.Length];
        if (!view.TryCopy(key.Span, entry.Version, offset: 0, value)) return default;

        byte[] digest = new byte[sizeof(ulong) + SHA256.HashSizeInBytes];
        BinaryPrimitives.WriteUInt64LittleEndian(digest, entry.Version);
        SHA256.HashData(value, digest.AsSpan(sizeof(ulong)));
        return digest;
    }

    private void Start(CacheKey key) =>
        _node.Tasks.Run(() => Auditor.RunAsync(key, () => ReadAsync(key), () => LoadAsync(key)));

    private async Task<(ulong, byte[]?)> ReadAsync(CacheKey key)
    {
        PeerItem item = new ProcedureCall(DigestProcedure, ProcedureKind.ReadOnly, [key], key.Bytes).ToItem();
        PeerResult result = await _router.ExecuteAsync(PeerOperation.ReadProcedure, item, _node.Tasks.Stopping);
        return BinaryPrimitives.TryReadUInt64LittleEndian(result.Value.Span, out ulong version)
            ? (version, result.Value[sizeof(ulong)..].ToArray())
            : default;
    }

    private async Task<byte[]?> LoadAsync(CacheKey key)
    {
        TimeSpan timeout = _router.CreateDeadline().Remaining;
        Flight[] flights = [new(key, version: 0)];
        LoadResult result = (await _router.LocalGroup.Loader!.InvokeAsync(flights, timeout, LoadPurpose.Audit))[0];
        if (result.IsFailure) throw new CacheException(CacheFailure.LoadFailed, result.Message);
        return result.Status is LoadStatus.Found ? SHA256.HashData(result.Bytes.Span) : null;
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
