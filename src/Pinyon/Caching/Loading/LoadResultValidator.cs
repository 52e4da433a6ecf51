using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Loading;

/// <summary>
/// Validates the size, expiration times, content type and tags of a loader's result.
/// </summary>
internal static class LoadResultValidator
{
    private const long InfiniteTicks = Timeout.Infinite * TimeSpan.TicksPerMillisecond;

    /// <summary>Validates a loader's result, and returns an error message, or null if the result is valid.</summary>
    public static string? Validate(LoadResult result) => result switch
    {
        { Bytes.Length: > StoreOptions.MaxValueBytesLimit } =>
            $"The loader returned {result.Bytes.Length} bytes; the limit is {StoreOptions.MaxValueBytesLimit}.",
        { TimeToLive.Ticks: < 0 and not InfiniteTicks } or { TimeToLive.Ticks: 0, IsUsefulWhenExpired: false } =>
            $"The loader's time to live is not positive: {result.TimeToLive}.",
        { StaleIfError.Ticks: < 0 } => $"The loader's stale-if-error period is negative: {result.StaleIfError}.",
        { StaleWhileRevalidate.Ticks: < 0 } =>
            $"The loader's stale-while-revalidate period is negative: {result.StaleWhileRevalidate}.",
        { Validator: { } validator } when !LoadResult.IsValidValidator(validator) =>
            $"A validator must have 1 to {LoadResult.MaxValidatorLength} ASCII characters.",
        { TimeToIdle: { } time } when time <= TimeSpan.Zero => $"The loader's time to idle is not positive: {time}.",
        { ContentType: { } type } when !ContentTypes.IsValid(type) => ContentTypes.InvalidMessage,
        { Tags: null } => "The loader's tags are null.",
        _ => TagList.Validate(result.Tags),
    };
}
