using Pinyon.Requests;

namespace Pinyon.Procedures;

/// <summary>Adds procedure calls to an <see cref="OrderedBatch"/>.</summary>
internal static class OrderedBatchExtensions
{
    /// <inheritdoc cref="OrderedBatch.AddCall"/>
    public static int AddCall(this OrderedBatch batch, ProcedureCall call, bool returnsValues, bool isHeld = false) =>
        batch.AddCall(call.ToItem(), returnsValues, isHeld);
}
