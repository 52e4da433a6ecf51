namespace Pinyon.Groups;

/// <summary>Converts one property of <see cref="GroupOptions"/> to and from the number that members exchange.</summary>
/// <param name="Name">The name of the property.</param>
/// <param name="Get">Returns the property's value as a number.</param>
/// <param name="Set">Sets the property from a number.</param>
/// <param name="Format">Formats a number for logs and health reports.</param>
/// <param name="Setter">An action that sets the property from a value of its own type, for configuration.</param>
/// <param name="Help">The description in the server's help and the configuration reference.</param>
internal sealed record GroupSetting(
    string Name,
    Func<GroupOptions, long> Get,
    Action<GroupOptions, long> Set,
    Func<long, string> Format,
    Delegate Setter,
    string Help)
{
    /// <summary>Whether the setting is read only once, when a node creates the group's storage.</summary>
    public bool IsFixed { get; init; }
}
