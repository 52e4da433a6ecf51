namespace Pinyon.Server.Rest;

/// <summary>Describes a query parameter or a header of the REST API.</summary>
/// <param name="Name">The name in the query string, or the name of the header.</param>
/// <param name="Type">
/// <see cref="string"/>, <see cref="bool"/> or <see cref="long"/>, or a string array if the parameter may be repeated.
/// </param>
/// <param name="Description">The explanation in the OpenAPI document.</param>
internal sealed record RestParameter(string Name, Type Type, string Description)
{
    public bool IsHeader { get; private init; }

    public bool IsRepeatable => Type == typeof(string[]);

    public static RestParameter Header(string name, string description) =>
        new(name, typeof(string), description) { IsHeader = true };
}
