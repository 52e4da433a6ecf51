using System.Security.Cryptography;
using Pinyon.Resp.Connections;
using Pinyon.Transactions;

namespace Pinyon.Resp.Keyspaces;

/// <summary>
/// Keeps keys from expiring between the transactions of a session's script or <c>EXEC</c>. Each owner begins the hold
/// in its <see cref="ExpirationHoldTable"/> with the first transaction that it receives.
/// </summary>
internal sealed class ExpirationHold(RespSession session) : IAsyncDisposable
{
    private readonly long _id = BitConverter.ToInt64(RandomNumberGenerator.GetBytes(sizeof(long))) | 1;

    /// <summary>For the name of each owner that has the hold: a key by which a request reaches that owner.</summary>
    private readonly Dictionary<string, (CacheGroup Group, CacheKey Key)> _owners = [];

    /// <summary>Returns whether a session's commands must run as transactions, through <see cref="Attach"/>.</summary>
    public static bool IsActive(RespSession session) => session.Features.Get<ExpirationHold>() is not null;

    /// <summary>Begins a hold. Returns null if the session has one, as for a script within <c>EXEC</c>.</summary>
    public static ExpirationHold? Begin(RespSession session) =>
        IsActive(session) ? null : session.Features.Set(new ExpirationHold(session));

    /// <summary>Returns a transaction with the ID of the session's hold, or unchanged if there is no hold.</summary>
    public static ProcedureCall Attach(RespSession session, CacheGroup group, ProcedureCall call)
    {
        if (session.Features.Get<ExpirationHold>() is not { } hold) return call;
        CacheKey key = call.Keys[0];
        string owner = group.Local.GetOwner(group.GetSlot(key)).Name;
        if (!hold._owners.ContainsKey(owner)) hold._owners[owner] = (group, key.Copy());
        return call with { HoldId = hold._id };
    }

    public async ValueTask DisposeAsync()
    {
        session.Features.Remove<ExpirationHold>();
        await Task.WhenAll(_owners.Values.Select(owner => EndAsync(owner.Group, owner.Key)));
    }

    private async Task EndAsync(CacheGroup group, CacheKey key)
    {
        try
        {
            await group.TransactAsync(new ProcedureCall(
                ExpirationHoldTable.EndProcedure, TransactionKind.ReadOnly, [key], BitConverter.GetBytes(_id)));
        }
        catch (CacheException)
        {
            // The hold ends by itself.
        }
    }
}
