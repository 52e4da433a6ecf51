using Pinyon.Analysis;
using Pinyon.Diagnostics;
using Pinyon.Store;
using Pinyon.Timing;

namespace Pinyon.Transactions;

/// <summary>The group in which a <see cref="Transaction"/> runs.</summary>
internal interface ITransactionHost
{
    string GroupName { get; }

    /// <inheritdoc cref="GroupOptions.UseHashTags"/>
    bool UsesHashTags { get; }

    /// <inheritdoc cref="ITransactionView.MaxResultLength"/>
    int MaxResultLength { get; }

    EntryEditor Entries { get; }

    /// <summary>The store, in which buffered writes reserve their memory.</summary>
    EntryStore Store { get; }

    /// <summary>The clock that issues entry versions.</summary>
    HybridClock Clock { get; }

    GroupCounters Counters { get; }

    GroupAnalyzer Analyzer { get; }

    /// <summary>
    /// Locks a transaction's keys and opens it, or returns false if it cannot complete on this node without waiting.
    /// </summary>
    bool TryBegin(Transaction transaction);

    /// <inheritdoc cref="Transaction.TryUse"/>
    bool TryExtend(Transaction transaction, in CacheKey key);

    /// <summary>Unlocks the keys that <see cref="TryBegin"/> has locked, which makes the writes visible.</summary>
    void End(Transaction transaction);
}
