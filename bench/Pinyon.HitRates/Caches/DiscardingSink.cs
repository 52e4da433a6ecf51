using Pinyon.Store;

namespace Pinyon.HitRates.Caches;

/// <summary>Discards the value, for reads that only need to know whether the entry exists.</summary>
internal readonly struct DiscardingSink : IEntrySink
{
    public Span<byte> Reserve(scoped in EntryInfo info) => [];

    public void Commit(scoped in EntryInfo info)
    {
        // Nothing was reserved.
    }
}
