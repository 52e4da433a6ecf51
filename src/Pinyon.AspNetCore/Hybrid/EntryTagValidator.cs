namespace Pinyon.AspNetCore.Hybrid;

/// <summary>Validates the tags that a call or a factory gives to a <c>HybridCache</c> entry.</summary>
internal static class EntryTagValidator
{
    /// <summary>The tag whose removal invalidates all entries.</summary>
    public const string WildcardTag = "*";

    /// <exception cref="ArgumentException">A tag is null, blank or <see cref="WildcardTag"/>.</exception>
    public static string[]? CopyAndValidate(IEnumerable<string>? tags)
    {
        string[]? copy = tags?.ToArray();
        foreach (string tag in copy ?? [])
        {
            if (string.IsNullOrWhiteSpace(tag) || tag is WildcardTag)
            {
                throw new ArgumentException(
                    "An entry's tag must not be null, blank or '*', which stands for all entries.", nameof(tags));
            }
        }

        return copy;
    }
}
