namespace Pinyon.AspNetCore.Serialization.Copying;

/// <summary>Makes one caller's copy of a mutable value that an L1 cache holds.</summary>
internal abstract class ValueCopier<T>
{
    public abstract T Copy(T held);

    /// <summary>Replaces the held value by its copy, or returns false if making the copy has thrown.</summary>
    public bool TryCopy(ref T value)
    {
        try
        {
            value = Copy(value);
            return true;
        }
        catch (Exception)
        {
            // Treat a failed copy as a miss, without reporting it. The caller then fetches the entry from the cluster
            // again, and reports the error if that deserialization also fails.
            return false;
        }
    }
}
