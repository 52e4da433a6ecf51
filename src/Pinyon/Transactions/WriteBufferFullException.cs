namespace Pinyon.Transactions;

/// <summary>Ends a procedure whose <see cref="BufferedView"/> has exhausted its memory.</summary>
internal sealed class WriteBufferFullException() : Exception("The transaction's writes do not fit in its buffer.");
