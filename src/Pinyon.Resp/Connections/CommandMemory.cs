namespace Pinyon.Resp.Connections;

/// <summary>
/// The memory that a connection's running commands have reserved for many keys and for copies of large values. The
/// connection releases it when the replies have been written.
/// </summary>
/// <remarks>
/// A command waits for this memory, so it acquires its resources in a fixed order: its input buffer, memory for keys,
/// memory for values, <see cref="RespServer.TransitMemory"/>, and then the budgets for messages between members.
/// </remarks>
internal sealed class CommandMemory(RespSession session)
{
    /// <summary>The memory for keys, and also for values, that a command may use without a reservation.</summary>
    public const int UnreservedBytes = MemoryBudget.MaxUncountedBytes;

    /// <summary>The estimated memory of the objects with which one key is routed.</summary>
    public const int BytesPerKey = 512;

    /// <summary>How long a command waits for memory.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private Reservation _keys;
    private Reservation _values;

    /// <summary>The total length of the values that the running command may copy.</summary>
    public long ValueBytes => Math.Max(_values.Bytes, UnreservedBytes) - RetainedBytes;

    /// <summary>The length of the replies that <c>EXEC</c> keeps in the memory for values.</summary>
    public long RetainedBytes { get; set; }

    /// <summary>The moving average of the lengths of the values that the connection's pipelines have read.</summary>
    public int AverageValueLength { get; private set; }

    public bool IsHeld => _keys.Bytes + _values.Bytes > 0;

    /// <summary>Whether any command waits for memory that this connection can hold.</summary>
    public bool HasWaiters => KeyShare.HasWaiters || ValueShare.HasWaiters;

    private FairShare KeyShare => _keys.Share ?? session.Server.KeyMemory.GetShare(session.TokenId);

    private FairShare ValueShare => _values.Share ?? session.Server.ValueMemory.GetShare(session.TokenId);

    /// <summary>Returns the error for a command that has waited for <see cref="Timeout"/>.</summary>
    public static CacheException CreateBusyError() => new(
        CacheFailure.Busy,
        "Other clients' large commands are using the node's memory. Retry later, or send a smaller command.");

    /// <summary>Updates <see cref="AverageValueLength"/> with the total length of the replies to some reads.</summary>
    public void RecordReads(int count, long replyBytes)
    {
        // A longer value is streamed.
        int length = (int)Math.Clamp(replyBytes / count, 0, UnreservedBytes);
        AverageValueLength = (AverageValueLength + length) / 2;
    }

    /// <summary>Waits for the memory to process keys, unless an enclosing command has reserved it.</summary>
    /// <exception cref="CacheException">The memory did not become free in time.</exception>
    public async ValueTask ReserveKeysAsync(int count)
    {
        long bytes = (long)count * BytesPerKey;
        if (bytes > UnreservedBytes && !IsHeld) _keys = await ReserveAsync(KeyShare, bytes);
    }

    /// <summary>
    /// Waits until <see cref="ValueBytes"/> is at least <paramref name="bytes"/>. Nothing is reserved during a wait, so
    /// a caller that has to wait must drop its values and the retained replies.
    /// </summary>
    /// <exception cref="CacheException">The memory did not become free in time.</exception>
    public async ValueTask ReserveValuesAsync(long bytes)
    {
        if (bytes <= ValueBytes) return;
        FairShare share = ValueShare;
        long total = RetainedBytes + bytes;
        long added = total - _values.Bytes;
        if (!share.HasWaiters && share.TryReserve(added, _values.Bytes))
        {
            _values = new Reservation(share, total);
            return;
        }

        // Doubling the retained part keeps a transaction with many replies from waiting and restarting for each one.
        _values = _values.ShrinkTo(0);
        _values = await ReserveAsync(share, total + RetainedBytes);
    }

    /// <summary>Releases the memory for values that a reply of a known length does not need.</summary>
    public void ShrinkToReply(long length)
    {
        // A transaction that restarts would have to wait for the memory again.
        if (session.HoldsLocks) return;
        long total = RetainedBytes + length;
        _values = _values.ShrinkTo(total > UnreservedBytes ? total : 0);
    }

    public void Release()
    {
        RetainedBytes = 0;
        _values = _values.ShrinkTo(0);
        _keys = _keys.ShrinkTo(0);
    }

    // The wait is not cancelled when the connection closes, because a client may disconnect right after its writes.
    private static async ValueTask<Reservation> ReserveAsync(FairShare share, long bytes) =>
        await share.WaitAsync(bytes, Timeout) ? new Reservation(share, bytes) : throw CreateBusyError();

    private readonly record struct Reservation(FairShare? Share, long Bytes)
    {
        public Reservation ShrinkTo(long bytes)
        {
            if (bytes >= Bytes) return this;
            Share!.Release(Bytes - bytes);
            return bytes == 0 ? default : this with { Bytes = bytes };
        }
    }
}
