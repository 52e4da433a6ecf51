using Pinyon.Entries;
using Pinyon.Operations;
using Pinyon.Procedures;
using Pinyon.Store;
using Pinyon.Views;

namespace Pinyon.Transactions;

/// <summary>Owns the procedures and the transaction memory that a node's groups share.</summary>
/// <param name="plan">The limits of transactions and of the results of procedures.</param>
/// <param name="requestMemory">The memory of all requests, of which transactions use a part.</param>
/// <param name="views">The source of the current cluster view.</param>
/// <param name="node">The node's shared clocks and tasks.</param>
internal sealed class AtomicExecutorFactory(
    MemoryPlan plan, MemoryBudget requestMemory, ViewPublisher views, NodeContext node)
{
    public ProcedureTable Procedures { get; } = new();

    /// <summary>The memory for the locks and buffered writes of transactions.</summary>
    public MemoryBudget Memory { get; } = new(plan.TransactionBytes, parent: requestMemory, share: 1.0 / 32);

    /// <summary>Creates the executor of a group whose other components exist already.</summary>
    public AtomicExecutor Create(LocalGroup group, EntryEditor editor, EntryStore store, TransactionLockManager locks)
    {
        var runner = new ProcedureRunner(editor, group.KeyWriter, group.NearCache, group.Replicas, views, node)
        {
            GroupName = group.Name,
            Table = Procedures,
            Store = store,
            BufferBudget = Memory,
            MaxResultLength = plan.MaxProcedureResultBytes,
            KeyReader = group.KeyReader,
            TransactionLocks = locks,
            IsGroupDisabled = () => group.Invalidator.DisabledReason is not null,
        };
        return new AtomicExecutor(runner, group.Watermarks, views, node);
    }
}
