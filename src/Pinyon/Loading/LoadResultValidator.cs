using System.Text;
using Pinyon.Store;
using Pinyon.Text;

namespace Pinyon.Loading;

/// <summary>
/// Validates the size, expiration times, content type and tags of a loader's result. The tag rules also apply to
/// written values.
/// </summary>
internal static class LoadResultValidator
{
    public const int MaxTags = 16;

    public const int MaxTagBytes = 255;

    public const int MaxValidatorLength = 512;

    public static bool IsValidValidator(string validator) =>
        validator.Length is > 0 and <= MaxValidatorLength && Ascii.IsValid(validator);

    /// <summary>Validates a loader's result, and returns an error message, or null if the result is valid.</summary>
    public static string? Validate(LoadResult result) => result switch
    {
        { Bytes.Length: > StoreOptions.MaxValueBytesLimit } =>
            $"The loader returned {result.Bytes.Length} bytes; the limit is {StoreOptions.MaxValueBytesLimit}.",
        { TimeToLive.Ticks: < 0 } or { TimeToLive.Ticks: 0, IsUsefulWhenExpired: false } =>
            $"The loader's time to live is not positive: {result.TimeToLive}.",
        { StaleIfError.Ticks: < 0 } => $"The loader's stale-if-error period is negative: {result.StaleIfError}.",
        { Validator: { } validator } when !IsValidValidator(validator) =>
            $"A validator must have 1 to {MaxValidatorLength} ASCII characters.",
        { TimeToIdle: { } time } when time <= TimeSpan.Zero => $"The loader's time to idle is not positive: {time}.",
        { ContentType: { } type } when !ContentTypes.IsValid(type) => ContentTypes.InvalidMessage,
        { Tags: null } => "The loader's tags are null.",
        _ => Validate(result.Tags),
    };

    /// <summary>
    /// Validates the number and lengths of an entry's tags, and returns an error message, or null if the tags are
    /// valid.
    /// </summary>
    public static string? Validate(IReadOnlyList<string> tags) => tags.Count > MaxTags
        ? $"An entry can have at most {MaxTags} tags; this one has {tags.Count}."
        : tags.Select(Validate).FirstOrDefault(error => error is not null);

    private static string? Validate(string tag)
    {
        if (string.IsNullOrEmpty(tag) || Encoding.UTF8.GetByteCount(tag) > MaxTagBytes)
        {
            return $"A tag must have 1 to {MaxTagBytes} bytes in UTF-8.";
        }

        return StrictUtf8.GetValidationError(tag) is { } error ? $"A tag {error}." : null;
    }
}
