using System.Security.Cryptography;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Scans;
using Pinyon.Transactions;
using Pinyon.Values;

namespace Pinyon.Resp.Transactions;

/// <summary>All keys of a database as one command sees them: the stored keys, and its transaction's writes.</summary>
/// <param name="server">This node's server.</param>
/// <param name="group">The database's group.</param>
/// <param name="writes">The uncommitted writes, or null if there are none.</param>
internal sealed class DatabaseView(RespServer server, CacheGroup group, IUncommittedKeys? writes)
{
    private const int SampleSize = 100;

    /// <summary>
    /// The fewest entries that a page with a pattern examines while a transaction blocks the database. Each page is a
    /// request and a switch to a worker, which cost more than the ten entries that SCAN examines by default.
    /// </summary>
    private const int MinBlockingPageSize = 1_000;

    public RespServer Server => server;

    /// <summary>The client's session, or null if the command runs at the database's single owner.</summary>
    public RespSession? Session { get; private init; }

    private CancellationToken Closed => Session?.Closed ?? default;

    /// <summary>Returns the view of a session's database, within the session's open transaction if any.</summary>
    public static async ValueTask<DatabaseView> OpenAsync(RespSession session)
    {
        CacheGroup selected = session.Server.Node.GetGroup(session.GroupName);
        WrittenKeySet? written = session.Features.Get<SessionTransaction>()?.FindWrittenKeys(selected);
        if (written is not null)
        {
            await written.RefreshAsync(keys => new SnapshotTransfer(selected, session).ReadAsync(keys, valueKeys: []));
        }

        return new DatabaseView(session.Server, selected, written) { Session = session };
    }

    /// <summary>Works like <see cref="KeyLister.ListAsync"/>. The last page has the uncommitted new keys.</summary>
    public async ValueTask<(List<ReadOnlyMemory<byte>> Keys, ulong Next, bool RepeatsKeys)> ListAsync(
        ulong cursor, int count, KeyPattern pattern, EntryType? type)
    {
        if (writes is GroupTransaction && !pattern.Bytes.IsEmpty) count = Math.Max(count, MinBlockingPageSize);
        (List<ReadOnlyMemory<byte>> Keys, ulong Next, bool RepeatsKeys) page = writes?.IsCleared is true
            ? ([], 0, false)
            : await group.Api.Lister.ListAsync(cursor, count, pattern, type, Closed);
        if (writes is null) return page;

        page.Keys.RemoveAll(key => writes.FindWritten(key) is { } written && (written.Type is null || IsLate(written)));
        if (page.Next != 0) return page;
        page.Keys.AddRange(writes.WrittenKeys
            .Where(written => IsLate(written) && written.Type is not null && (type is null || written.Type == type))
            .Select(static written => written.Key.Bytes)
            .Where(key => pattern.Matches(key.Span)));
        return page;

        // The store lists neither a new key, nor a key by its new type.
        bool IsLate(UncommittedKey written) => !written.IsStored || type is not null;
    }

    /// <summary>Counts the keys in some slots (null for all), and all uncommitted changes.</summary>
    public async ValueTask<long> CountAsync(Func<int, bool>? includesSlot)
    {
        long stored = writes?.IsCleared is true ? 0 : await group.Api.CountInSlotsAsync(includesSlot, Closed);
        IEnumerable<UncommittedKey> written = writes?.WrittenKeys ?? [];
        return stored + written.Count(static key => key.Type is not null) - written.Count(static key => key.IsStored);
    }

    /// <summary>Returns a random key, or null if there is none.</summary>
    public async ValueTask<ReadOnlyMemory<byte>?> FindRandomAsync()
    {
        if (writes?.WrittenKeys.Any() is not true && writes?.IsCleared is not true)
        {
            return await group.Api.Lister.FindRandomAsync(Closed);
        }

        ulong cursor = 0;
        do
        {
            (List<ReadOnlyMemory<byte>> keys, cursor, _) = await ListAsync(cursor, SampleSize, default, type: null);
            if (keys.Count > 0) return keys[RandomNumberGenerator.GetInt32(keys.Count)];
        }
        while (cursor != 0);

        return null;
    }

    /// <summary>Removes all keys: at once, or with the commit of a transaction at the single owner.</summary>
    public ValueTask ClearAsync()
    {
        if (writes is not GroupTransaction transaction) return group.ClearAsync(CancellationToken.None);
        transaction.Clear(() => group.ClearAsync(CancellationToken.None));
        return default;
    }
}
