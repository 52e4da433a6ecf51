using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Execution;

/// <summary>
/// A reservation in <see cref="RespServer.TransitMemory"/> for one request to a key's owner. Its holder waits for
/// neither its client nor another turn.
/// </summary>
/// <remarks>
/// The requests to one owner may use only half of that memory, so a frozen owner does not delay those to the others.
/// </remarks>
internal readonly struct TransitTurn(FairShare? share, long bytes) : IDisposable
{
    /// <summary>The number of shares among which owners are divided, which bounds them as members change.</summary>
    private const ulong OwnerShares = 256;

    /// <summary>Sends the connection's replies, and waits for a turn.</summary>
    /// <param name="session">The client's session.</param>
    /// <param name="owner">The member that gets the request, or null if several may.</param>
    /// <param name="bytes">The memory of the request and its reply.</param>
    /// <exception cref="CacheException">The memory did not become free in time.</exception>
    public static async ValueTask<TransitTurn> WaitAsync(RespSession session, Member? owner, long bytes)
    {
        // The holders of turns may be waiting for this session's locks.
        if (session.HoldsLocks) return default;

        // All connections can wait here at once, so each releases its output buffer first.
        if (session.OutputBytes > 0) await session.FlushAsync();
        session.TrimOutput();

        ulong shareNumber = owner is null ? OwnerShares : StableHash.OfName(owner.Name) % OwnerShares;
        FairShare share = session.Server.TransitMemory.GetShare(FairShare.OnlyToken + 1 + shareNumber);
        bool isReserved = await share.WaitAsync(bytes, CommandMemory.Timeout);
        return isReserved ? new TransitTurn(share, bytes) : throw CommandMemory.CreateBusyError();
    }

    public void Dispose() => share?.Release(bytes);
}
