namespace Pinyon.Primitives;

/// <summary>The versions of the peer protocol that a node speaks: its own, and that of the previous release.</summary>
/// <remarks>
/// The version rises by one after each release. A version only adds fields and operations to the previous one, and a
/// sender asks <c>IPeer.Understands</c> before it uses them. The folder tests/Protocol pins the bytes of both.
/// </remarks>
internal static class ProtocolVersions
{
    public const int Current = 5;

    public const int Previous = Current - 1;

    /// <summary>Tells an operator what to do about nodes that cannot understand each other.</summary>
    public const string Remedy = "A release works only with the one before it and the one after it. Upgrade one "
        + "release at a time, or dump the entries, replace all nodes, and load the dump.";
}
