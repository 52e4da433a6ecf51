using Pinyon.Messages;
using Pinyon.Operations;

namespace Pinyon.Transactions;

/// <summary>The procedure calls of one request, while a <see cref="TransactionWorkspace"/> handles them.</summary>
/// <param name="Request">The request, which has one item for each procedure.</param>
/// <param name="Ticket">The transaction's ticket in this request.</param>
/// <param name="Keys">The distinct keys of all procedures.</param>
/// <param name="NewKeys">Copies of the keys that the transaction has not used before.</param>
/// <param name="Sequence">Keeps the keys from migrating, and out of near caches.</param>
/// <param name="Deadline">The time at which a slow procedure is stopped.</param>
/// <param name="MaxReplyBytes">The total length of results after which no further procedure runs.</param>
internal sealed record ParticipantCall(
    PeerRequest Request,
    TransactionTicket Ticket,
    CacheKey[] Keys,
    CacheKey[] NewKeys,
    WriteSequence Sequence,
    Deadline Deadline,
    long MaxReplyBytes) : IDisposable
{
    /// <summary>Whether the workspace ends <see cref="Sequence"/> with the transaction instead of the call.</summary>
    public bool IsSequenceRetained { get; set; }

    public static bool EndsTransaction(PeerStatus status) =>
        status is PeerStatus.Conflict or PeerStatus.TooLarge or PeerStatus.OutOfMemory or PeerStatus.TookTooLong;

    /// <summary>Returns the same status for each procedure of a request.</summary>
    public static PeerResult[] AnswerAll(PeerRequest request, PeerStatus status) =>
        Array.ConvertAll(request.Items, _ => new PeerResult(status));

    public void Dispose()
    {
        if (!IsSequenceRetained) Sequence.Dispose();
    }
}
