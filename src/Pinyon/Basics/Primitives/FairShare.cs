namespace Pinyon.Primitives;

/// <summary>
/// The part of a <see cref="MemoryBudget"/> that the clients with one access token may use: half of it, or all of it if
/// the server does not have several tokens. Every reservation counts against both the share and the budget.
/// </summary>
/// <remarks>
/// Callers wait for the share first, so one token's queue never stands before the callers of another. Like a budget, an
/// unused share admits one waiting caller of any size. Get a share from <see cref="MemoryBudget.GetShare"/>.
/// </remarks>
internal sealed class FairShare(MemoryBudget budget, ulong tokenId, TimeProvider time)
{
    /// <summary>The token ID of all clients of a server with one token or none.</summary>
    public const ulong OnlyToken = 0;

    private readonly MemoryBudget _own =
        new(tokenId == OnlyToken ? budget.MaxBytes : Math.Max(budget.MaxBytes / 2, 1), time);

    public long UsedBytes => _own.UsedBytes;

    /// <summary>Whether any caller waits for this share, or for the whole budget.</summary>
    public bool HasWaiters => _own.Statistics.Waiting + budget.Statistics.Waiting > 0;

    /// <summary>Returns the ID of one of several tokens. All members compute the same ID.</summary>
    public static ulong GetTokenId(string tokenName) => StableHash.OfName(tokenName) | 1;

    /// <summary>Reserves bytes until <see cref="Release"/> if they fit, ahead of any waiting callers.</summary>
    /// <param name="bytes">The memory to reserve.</param>
    /// <param name="heldBytes">What the caller holds, for <see cref="MemoryBudget.TryReserveAlone"/>.</param>
    public bool TryReserve(long bytes, long heldBytes = 0)
    {
        if (!_own.TryReserve(bytes)) return false;
        if (budget.TryReserve(bytes) || budget.TryReserveAlone(bytes, heldBytes)) return true;
        _own.Release(bytes);
        return false;
    }

    /// <inheritdoc cref="MemoryBudget.Reserve"/>
    public void Reserve(long bytes)
    {
        _own.Reserve(bytes);
        budget.Reserve(bytes);
    }

    /// <summary>Waits to reserve bytes until <see cref="Release"/>. Returns false if the wait timed out.</summary>
    public async ValueTask<bool> WaitAsync(long bytes, TimeSpan timeout)
    {
        long startedAt = time.GetTimestamp();
        if (!await _own.WaitAsync(bytes, timeout, CancellationToken.None)) return false;
        TimeSpan remaining = timeout - time.GetElapsedTime(startedAt);
        if (await budget.WaitAsync(bytes, remaining, CancellationToken.None)) return true;
        _own.Release(bytes);
        return false;
    }

    public void Release(long bytes)
    {
        budget.Release(bytes);
        _own.Release(bytes);
    }
}
