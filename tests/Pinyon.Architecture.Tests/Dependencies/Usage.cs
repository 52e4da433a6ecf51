namespace Pinyon.Architecture.Tests.Dependencies;

/// <summary>One use of a Pinyon type by another type.</summary>
/// <param name="Location">The file and line, or the using type if only metadata is available.</param>
/// <param name="User">The type that has the dependency.</param>
/// <param name="Used">The type that is used.</param>
internal readonly record struct Usage(string Location, TypeName User, TypeName Used)
{
    public string From => User.Namespace;

    public string Namespace => Used.Namespace;

    public string Type => Used.ToString();

    /// <summary>Returns whether the used type matches a pattern that names a type or a folder.</summary>
    public bool IsOf(string pattern) =>
        pattern.EndsWith(".*", StringComparison.Ordinal)
            ? IsWithin(Namespace, pattern[..^2])
            : pattern == Namespace || pattern == Type;

    public static bool IsWithin(string name, string folder) =>
        name == folder || name.StartsWith(folder + ".", StringComparison.Ordinal);
}
