using System.Runtime.InteropServices;

namespace Pinyon.Loading;

/// <summary>The time for which one request waits for its loads. All times are monotonic.</summary>
/// <param name="Start">The arrival of the request.</param>
/// <param name="Timeout">The longest wait.</param>
/// <param name="Cancellation">Ends the wait early.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct LoadWait(TimeSpan Start, TimeSpan Timeout, CancellationToken Cancellation)
{
    /// <summary>The part of a wait that remains at <see cref="AnswerAt"/>.</summary>
    private const double AnswerShare = 0.2;

    /// <summary>The part of a wait that remains at <see cref="TransferAt"/>.</summary>
    private const double TransferShare = 0.7;

    public TimeSpan Deadline => Start + Timeout;

    /// <summary>
    /// When the caller is told to ask again. The answer must reach it before its deadline even if a node is busy.
    /// </summary>
    public TimeSpan AnswerAt => Deadline - (AnswerShare * Timeout);

    /// <summary>
    /// The latest time for sending a large value. After it, the caller is told to ask again, which gives the transfer a
    /// whole request timeout.
    /// </summary>
    public TimeSpan TransferAt => Deadline - (TransferShare * Timeout);
}
