namespace Pinyon.Transactions;

/// <summary>
/// The code of a transaction, which runs at the owner of the transaction's keys. It runs while the keys are locked, so
/// it must not block, and must use the cache only through <paramref name="view"/>.
/// </summary>
/// <param name="view">The transaction's keys. The view is valid only until the procedure returns.</param>
/// <param name="argument">The caller's argument. It may come from another member, so validate it.</param>
/// <returns>The result for the caller, in memory that the procedure does not reuse.</returns>
internal delegate ReadOnlyMemory<byte> Procedure(ITransactionView view, ReadOnlyMemory<byte> argument);
