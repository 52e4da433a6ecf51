using Pinyon.Analysis;
using Pinyon.Entries;
using Pinyon.Loading;
using Pinyon.Store;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Operations;

/// <summary>
/// Passes a group's loads, evictions and expirations to its near cache, replicas, analysis and key observer.
/// </summary>
/// <remarks>The methods run on the thread that causes the event, and must not block or throw.</remarks>
internal sealed class EntryEventDispatcher(
    LocalGroup group, EntryReader reader, EntryWriter writer, ViewPublisher views, NodeContext node)
{
    /// <summary>Receives the changes of the keys that this node serves, or null if nobody listens.</summary>
    public IKeyObserver? Observer
    {
        get => group.KeyWriter.Observer;
        set
        {
            group.KeyWriter.Observer = value;
            group.Invalidator.Observer = value;
        }
    }

    /// <summary>Sets the observer of <see cref="KeyChange.Created"/>, or turns that report off with null.</summary>
    public void ReportCreationsTo(IKeyObserver? observer) => writer.Creations =
        observer is null ? null : new CreationDetector(reader, slot => views.Current.IsServing(slot), observer);

    /// <summary>Handles a load whose result has been stored, before the waiting callers receive it.</summary>
    public void OnStored(Flight flight)
    {
        group.SlotDropper.OnLoaded(flight.Key.Slot);
        group.NearCache?.Invalidator.InvalidateAfterLoad(flight.Key);
        Observer?.OnChanged(flight.Key.Bytes.Span, KeyChange.Loaded);
    }

    /// <summary>Counts and measures the load of one key, whether its result is stored or not.</summary>
    public void OnLoaded(Flight flight, LoadResult result)
    {
        TimeSpan duration = flight.Call is { HasStarted: true } call ? node.Time.PreciseNow - call.StartedAt : default;
        group.Counters.RecordLoad(result, duration);
        if (result.Status is LoadStatus.Busy) return;

        node.Meter.RecordLoad(group.Name, result.Status, duration);
        if (result.IsFailure)
        {
            group.Analyzer.Record(flight.Key.Bytes.Span, Tally.FailedLoads);
            group.OriginMonitor.RecordFailure(result, HasOldValue(flight.Key));
            return;
        }

        // A flight without a version loads a key for its owner, which counts that load, or for an audit.
        group.OriginMonitor.RecordSuccess();
        if (flight.Version == 0) return;
        group.Analyzer.RecordLoad(flight.Key.Bytes.Span, duration, flight.Call?.Flights.Count ?? 1, result);
    }

    /// <summary>Records that a lease holder's load has failed. The holder does not send its error.</summary>
    public void OnLeasedLoadFailed(in CacheKey key) => group.OriginMonitor.RecordFailure(
        LoadResult.Failed("The load ran on the node that requested the key."), HasOldValue(key));

    /// <summary>Handles the end of one call of the loader, once the loads of all its keys have completed.</summary>
    public void OnCompleted(IReadOnlyList<Flight> flights) => group.Replicas.ReplicateLoads(flights);

    /// <summary>Handles the eviction or expiration of an entry.</summary>
    public void OnEntryDropped(EntryKey key, bool hasExpired, byte marker)
    {
        // A cached "not found" was no value, so neither a longer lifetime nor more memory would have produced one.
        bool wasNegative = (marker & EntryPrefix.NegativeBit) != 0;
        MissCause cause = hasExpired ? MissCause.Expired : MissCause.Evicted;
        group.Analyzer.RecordRemoval(key.Hash, wasNegative ? MissCause.NoRecord : cause);

        if (Observer is not { } observer || !views.Current.IsServing(reader.GetSlot(key.Bytes))) return;
        observer.OnChanged(key.Bytes, hasExpired ? KeyChange.Expired : KeyChange.Evicted);
    }

    private bool HasOldValue(in CacheKey key) =>
        reader.Peek(key) is { State: EntryState.Found } or { CacheStatus.IsStale: true };
}
