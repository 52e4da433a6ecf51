namespace Pinyon.Messages;

/// <summary>
/// The invalidation watermarks of one group. A watermark is the version at which the group, a tag or a key prefix was
/// last cleared. Entries with that version or a lower one count as removed and must not be returned.
/// </summary>
/// <param name="Group">The group's name.</param>
/// <param name="All">The watermark for all entries of the group, or zero if there is none.</param>
/// <param name="OtherTags">
/// The watermark for tags that are not tracked individually in <paramref name="Tags"/>, or zero if there is none.
/// </param>
/// <param name="Tags">The watermarks of individual tags, keyed by the tag's hash.</param>
internal sealed record GroupWatermarks(
    string Group, ulong All, ulong OtherTags, IReadOnlyList<KeyValuePair<ulong, ulong>> Tags)
{
    /// <summary>
    /// The maximum number of tag watermarks in one message (512 KB). A group with more tags is sent in several
    /// messages.
    /// </summary>
    public const int MaxTags = 32_768;

    /// <summary>
    /// The maximum number of prefix watermarks in one message (528 KB). A group with more prefixes is sent in several
    /// messages, which have no tags.
    /// </summary>
    public const int MaxPrefixes = 2048;

    /// <summary>The watermarks of key prefixes, keyed by the prefix.</summary>
    public IReadOnlyList<KeyValuePair<byte[], ulong>> Prefixes { get; init; } = [];
}
