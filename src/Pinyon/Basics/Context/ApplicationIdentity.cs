namespace Pinyon.Context;

/// <summary>Identifies the application in which a node runs.</summary>
/// <param name="Name">The application's name, or empty for a server or an unknown name.</param>
/// <param name="HasGroupPrefix">Whether the application has set a group prefix, and thus shares on purpose.</param>
internal sealed record ApplicationIdentity(string Name, bool HasGroupPrefix)
{
    public static ApplicationIdentity None { get; } = new("", HasGroupPrefix: false);
}
