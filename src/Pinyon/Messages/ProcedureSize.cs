namespace Pinyon.Messages;

/// <summary>The size of a procedure that exceeded its <see cref="PeerProcedure.MaxCopiedBytes"/>.</summary>
/// <param name="Length">The number of bytes that the sender must allow for the procedure to succeed.</param>
internal sealed record ProcedureSize(int Length) : PeerDetail;
