using Pinyon.Analysis;
using Pinyon.Entries;
using Pinyon.FrontEnds;
using Pinyon.Placement;
using Pinyon.Store;

namespace Pinyon.Procedures;

/// <summary>The group in which a <see cref="ProcedureContext"/> runs.</summary>
internal interface IProcedureHost
{
    string GroupName { get; }

    SlotMapping SlotMapping { get; }

    /// <inheritdoc cref="IProcedureView.MaxResultLength"/>
    int MaxResultLength { get; }

    EntryEditor Entries { get; }

    /// <summary>The store, in which buffered writes reserve their memory.</summary>
    EntryStore Store { get; }

    /// <summary>The memory for large write buffers.</summary>
    MemoryBudget BufferBudget { get; }

    /// <summary>The clock that issues entry versions.</summary>
    HybridClock Clock { get; }

    GroupCounters Counters { get; }

    GroupAnalyzer Analyzer { get; }

    /// <summary>
    /// Locks a procedure's keys and opens its context, or returns false if it cannot complete on this node without
    /// waiting.
    /// </summary>
    bool TryBegin(ProcedureContext context);

    /// <inheritdoc cref="ProcedureContext.TryUse"/>
    bool TryExtend(ProcedureContext context, in CacheKey key);

    /// <summary>Unlocks the keys that <see cref="TryBegin"/> has locked, which makes the writes visible.</summary>
    void End(ProcedureContext context);
}
