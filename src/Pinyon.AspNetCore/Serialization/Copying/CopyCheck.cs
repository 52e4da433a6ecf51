namespace Pinyon.AspNetCore.Serialization.Copying;

/// <summary>The state of the first copy of a value: whether the copy is valid, and how much memory it has.</summary>
/// <param name="maxDepth">The deepest nesting of objects and collections. A cycle exceeds it.</param>
/// <param name="isOriginal">Whether the value is the application's, and not the deserializer's.</param>
internal sealed class CopyCheck(int maxDepth, bool isOriginal)
{
    /// <summary>The header of an object on a 64-bit runtime, in bytes.</summary>
    public const int ObjectBytes = 16;

    /// <summary>The header and the length of an array or a string, in bytes.</summary>
    public const int ArrayBytes = 24;

    /// <summary>The most memory that a constructor may put into a field that JSON does not write, in bytes.</summary>
    private const int MaxUnwrittenBytes = 1024;

    private const int Alignment = 8;

    private int _depth;

    /// <summary>Whether the copy must also fail for a value that JSON would change, such as half of an emoji.</summary>
    public bool IsOriginal => isOriginal;

    public bool HasFailed { get; private set; }

    /// <summary>The estimated memory of the copy, in bytes. A string counts each time that it occurs.</summary>
    public long Size { get; private set; }

    /// <summary>Rounds the size of an object up, as the heap does.</summary>
    public static long Align(long bytes) => (bytes + Alignment - 1) & -Alignment;

    /// <summary>Begins an object or a collection, which <see cref="Leave"/> ends.</summary>
    /// <param name="isExpected">Whether the copy will have the value's runtime type and comparer.</param>
    /// <param name="bytes">The memory of the copy, without the objects that it refers to.</param>
    /// <returns>False if the copy has failed, here or earlier.</returns>
    public bool TryEnter(bool isExpected, long bytes)
    {
        HasFailed |= !isExpected || ++_depth > maxDepth;
        Add(bytes);
        return !HasFailed;
    }

    public void Leave() => _depth--;

    /// <summary>Counts the memory of one object.</summary>
    public void Add(long bytes) => Size += Align(bytes);

    /// <summary>Counts the content of a field that only the constructor fills.</summary>
    public void AddUnwritten(object? content)
    {
        if (content is null) return;
        long bytes = new ObjectSizeEstimator().Estimate(content, MaxUnwrittenBytes);
        HasFailed |= bytes > MaxUnwrittenBytes;
        Add(bytes);
    }

    /// <summary>Marks the copy as invalid, and returns a placeholder.</summary>
    public T Fail<T>()
    {
        HasFailed = true;
        return default!;
    }
}
