using System.Security.Cryptography;
using Pinyon.Messages;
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
    public static PeerItem Attach(RespSession session, CacheGroup group, in PeerItem item)
    {
        if (session.Features.Get<ExpirationHold>() is not { } hold) return item;
        string owner = session.Server.Node.View.GetCurrentOwner(group.GetSlot(item.Key)).Name;
        if (!hold._owners.ContainsKey(owner)) hold._owners[owner] = (group, new CacheKey(item.Key.Bytes.ToArray()));
        return item with { Transaction = item.Transaction! with { HoldId = hold._id } };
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
            PeerItem end = new PeerTransaction(ExpirationHoldTable.EndProcedure, [key])
                .ToItem(BitConverter.GetBytes(_id));
            await group.TransactAsync(TransactionKind.ReadOnly, [end], CancellationToken.None);
        }
        catch (CacheException)
        {
            // The hold ends by itself.
        }
    }
}
