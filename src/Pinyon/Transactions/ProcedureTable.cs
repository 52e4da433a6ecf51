using System.Collections.Concurrent;

namespace Pinyon.Transactions;

/// <summary>The procedures that this node can run in transactions, by name.</summary>
internal sealed class ProcedureTable
{
    private readonly ConcurrentDictionary<string, Procedure> _procedures = new(StringComparer.Ordinal);

    /// <summary>Registers a procedure for all groups, and replaces any earlier procedure of the same name.</summary>
    public void Register(string name, Procedure procedure) => _procedures[name] = procedure;

    /// <summary>Returns the procedure with the given name, or null if none is registered.</summary>
    public Procedure? Find(string name) => _procedures.GetValueOrDefault(name);
}
