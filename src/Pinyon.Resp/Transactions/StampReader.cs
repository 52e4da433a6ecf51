using Pinyon.Messages;
using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Transactions;

namespace Pinyon.Resp.Transactions;

/// <summary>Reads the change stamps of watched keys from the keys' owners.</summary>
internal static class StampReader
{
    /// <summary>Returns the current change stamp of each key, using one request per owner.</summary>
    /// <exception cref="CacheException">A key's owner could not be asked.</exception>
    public static async Task<ulong[]> ReadAsync(RespSession session, CacheGroup group, CacheKey[] keys)
    {
        const TransactionKind Kind = TransactionKind.ReadOnly;
        RespProcedure procedure = session.Server.Features.GetRequired<RespProcedure>();
        PeerItem[] items = Array.ConvertAll(keys, CreateQuery);
        ItemOutcome[] outcomes = await group.TransactAsync(Kind, items, CancellationToken.None);
        ulong[] stamps = new ulong[keys.Length];
        for (int i = 0; i < stamps.Length; i++)
        {
            if (outcomes[i].Error is { } error) throw error;
            ReadOnlyMemory<byte> result =
                await procedure.GetRepliesAsync(session, group, Kind, items[i], outcomes[i].Result);
            stamps[i] = WatchProtocol.ReadStamp(result.Span);
        }

        return stamps;
    }

    private static PeerItem CreateQuery(CacheKey key)
    {
        using var query = new RespWriter();
        WatchProtocol.WriteQuery(query, key);
        return RespProcedure.CreateItem(query.Detach(), [key], RespProtocol.Resp2);
    }
}
