using System.Collections;
using Pinyon.Timing;

namespace Pinyon.Transactions;

/// <summary>
/// The expiration holds on this node. A hold gives a series of transactions, such as the commands of a script, the time
/// of the first one, so that no key expires between them.
/// </summary>
/// <remarks>
/// Other callers see the keys expire on time, so overlapping holds cannot keep a busy key alive. The store only retains
/// the expired entries until the hold ends. A hold records its keys as one bit per hash value: its size is fixed, and a
/// collision merely retains another expired entry.
/// </remarks>
internal sealed class ExpirationHoldTable
{
    /// <summary>The name of the procedure that ends the hold whose ID is its argument.</summary>
    public const string EndProcedure = "end-hold";

    /// <summary>The maximum number of holds. A further hold ends the oldest one.</summary>
    public const int MaxHolds = 4096;

    /// <summary>The time after which a hold ends by itself, because its caller may have crashed.</summary>
    public static readonly TimeSpan MaxDuration = TimeSpan.FromMinutes(2);

    private const int BitsPerHold = 2048;

    private readonly Dictionary<long, (long Time, BitArray Keys)> _holds = [];
    private readonly Lock _lock = new();
    private volatile bool _isEmpty = true;

    public void Register(ProcedureTable procedures) => procedures.Register(EndProcedure, (_, id) =>
    {
        End(BitConverter.ToInt64(id.Span));
        return default;
    });

    /// <summary>Returns the time of a hold. An unknown hold begins at <paramref name="now"/>.</summary>
    public long GetOrBegin(long id, long now)
    {
        lock (_lock)
        {
            bool isKnown = _holds.TryGetValue(id, out var hold);
            if (isKnown && now - hold.Time < MaxDuration.TotalMilliseconds) return hold.Time;
            if (!isKnown && _holds.Count == MaxHolds) End(_holds.MinBy(static each => each.Value.Time).Key);
            _holds[id] = (now, new BitArray(BitsPerHold));
            _isEmpty = false;
            return now;
        }
    }

    public void AddKey(long id, ulong keyHash)
    {
        lock (_lock) _holds.GetValueOrDefault(id).Keys?.Set(GetBit(keyHash), true);
    }

    public void End(long id)
    {
        lock (_lock)
        {
            _holds.Remove(id);
            _isEmpty = _holds.Count == 0;
        }
    }

    /// <summary>Returns whether a hold has used a key, and began before the key's entry expired.</summary>
    public bool Retains(ulong keyHash, long expirationTime, MonotonicTime clock)
    {
        if (_isEmpty) return false;
        long earliestTime = clock.Now - (long)MaxDuration.TotalMilliseconds;
        lock (_lock)
        {
            foreach ((long id, (long time, BitArray keys)) in _holds)
            {
                if (time < earliestTime) End(id);
                else if (time < expirationTime && keys[GetBit(keyHash)]) return true;
            }
        }

        return false;
    }

    private static int GetBit(ulong keyHash) => (int)(keyHash % BitsPerHold);
}
