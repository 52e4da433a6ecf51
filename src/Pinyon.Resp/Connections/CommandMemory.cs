namespace Pinyon.Resp.Connections;

/// <summary>
/// The memory that a connection's running commands have reserved for many keys and for copies of large values. The
/// connection releases it when the replies have been written.
/// </summary>
/// <remarks>
/// A command waits for this memory, so it acquires its resources in a fixed order: its input buffer, memory for keys,
/// memory for values, and then the budgets for messages between members.
/// </remarks>
internal sealed class CommandMemory(RespServer server)
{
    /// <summary>The memory for keys, and also for values, that a command may use without a reservation.</summary>
    public const int UnreservedBytes = MemoryBudget.MaxUncountedBytes;

    /// <summary>The estimated memory of the objects with which one key is routed.</summary>
    public const int BytesPerKey = 512;

    /// <summary>How long a command waits for memory.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private BudgetReservation? _keys;
    private BudgetReservation? _values;

    /// <summary>The total length of the values that the running commands may hold.</summary>
    public long ValueBytes { get; private set; } = UnreservedBytes;

    /// <summary>
    /// The least memory that is reserved for values. A command that holds values while it needs more must set this to
    /// its maximum, because it cannot wait twice.
    /// </summary>
    public long MinValueBytes { get; set; }

    public bool HoldsValues => _values is not null;

    public bool IsHeld => _keys is not null || HoldsValues;

    /// <summary>Waits for the memory to process keys, unless an enclosing command has reserved it.</summary>
    /// <exception cref="CacheException">The memory did not become free in time.</exception>
    public async ValueTask ReserveKeysAsync(int count)
    {
        long bytes = (long)count * BytesPerKey;
        if (bytes > UnreservedBytes && !IsHeld) _keys = await ReserveAsync(server.KeyMemory, bytes);
    }

    /// <summary>
    /// Waits until <see cref="ValueBytes"/> is at least <paramref name="bytes"/>. A smaller reservation is released
    /// first, so the caller must no longer hold its values.
    /// </summary>
    /// <exception cref="CacheException">The memory did not become free in time.</exception>
    public async ValueTask ReserveValuesAsync(long bytes, bool mayOverdraw = false)
    {
        if (bytes <= ValueBytes) return;
        ReleaseValues();
        bytes = Math.Max(bytes, MinValueBytes);
        if (mayOverdraw) server.ValueMemory.Reserve(bytes);
        _values = mayOverdraw ? new(server.ValueMemory, bytes) : await ReserveAsync(server.ValueMemory, bytes);
        ValueBytes = bytes;
    }

    public void Release()
    {
        MinValueBytes = 0;
        ReleaseValues();
        _keys?.Dispose();
        _keys = null;
    }

    // The wait is not cancelled when the connection closes, because a client may disconnect right after its writes.
    private static async ValueTask<BudgetReservation> ReserveAsync(MemoryBudget budget, long bytes) =>
        await budget.ReserveAsync(bytes, Timeout, CancellationToken.None) ?? throw new CacheException(
            CacheFailure.Busy,
            "Other clients' large commands are using the node's memory. Retry later, or send a smaller command.");

    private void ReleaseValues()
    {
        _values?.Dispose();
        _values = null;
        ValueBytes = UnreservedBytes;
    }
}
