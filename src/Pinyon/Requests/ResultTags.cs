using Pinyon.Diagnostics;
using Pinyon.Messages;

namespace Pinyon.Requests;

/// <summary>
/// Functions that map the outcome of a request to the value of the <c>result</c> tag in metrics and traces.
/// </summary>
internal static class ResultTags
{
    public static Func<CacheEntry?, string> ForEntry { get; } =
        static entry => SnakeCase<PeerStatus>.Of(entry is null ? PeerStatus.NotFound : PeerStatus.Found);

    public static Func<bool, string> ForPresence { get; } =
        static isFound => SnakeCase<PeerStatus>.Of(isFound ? PeerStatus.Found : PeerStatus.NotFound);

    public static Func<PeerResult, string> ForSingle { get; } =
        static result => SnakeCase<PeerStatus>.Of(result.Status);

    /// <summary>Maps the outcomes of a batch to a result tag: the first failure, or "done" if no item failed.</summary>
    public static Func<ItemOutcome[], string> ForBatch { get; } = static outcomes =>
        Array.Find(outcomes, outcome => outcome.Error is not null).Error is { } error
            ? SnakeCase<CacheFailure>.Of(error.Failure)
            : RequestMeasurement.Done;
}
