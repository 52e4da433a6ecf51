using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Transactions;

/// <summary>Reads the change stamps of watched keys from the keys' owners.</summary>
internal static class StampReader
{
    /// <summary>Returns the current change stamp of each key, using one request per owner.</summary>
    /// <exception cref="CacheException">A key's owner could not be asked.</exception>
    public static async Task<ulong[]> ReadAsync(RespSession session, CacheGroup group, CacheKey[] keys)
    {
        RespProcedure procedure = session.Server.Features.GetRequired<RespProcedure>();
        ProcedureCall[] calls = Array.ConvertAll(keys, CreateQuery);
        ItemOutcome[] outcomes = await SessionTransaction.CallAsync(session, group, calls);
        ulong[] stamps = new ulong[keys.Length];
        for (int i = 0; i < stamps.Length; i++)
        {
            ReadOnlyMemory<byte> result = await procedure.GetRepliesAsync(session, group, calls[i], outcomes[i]);
            stamps[i] = WatchProtocol.ReadStamp(result.Span);
        }

        return stamps;
    }

    /// <summary>Returns the call whose result is a key's change stamp, regardless of buffered writes.</summary>
    public static ProcedureCall CreateQuery(CacheKey key)
    {
        using var query = new RespWriter();
        WatchProtocol.WriteQuery(query, key);
        return RespProcedure.CreateCall(ProcedureKind.ReadOnly, [key], query.Detach(), RespProtocol.Resp2);
    }
}
