using Pinyon.Server.Access;
using Pinyon.Server.Api;

namespace Pinyon.Server.Rest;

/// <summary>
/// One row in the REST API's table of operations. The row determines how requests are routed and checked, and how the
/// OpenAPI document describes the operation.
/// </summary>
/// <param name="Name">The operation's identifier in the OpenAPI document, and its method name in clients.</param>
/// <param name="Method">The HTTP method. A GET operation also serves HEAD.</param>
/// <param name="Path">The path template, as <see cref="RestPathTemplate"/> describes it.</param>
/// <param name="Permission">The permission that the client's token needs, for the group if the path names one.</param>
/// <param name="Handler">The handler for requests that have passed the checks.</param>
internal sealed record RestOperation(
    string Name, string Method, string Path, ClientPermissions Permission, RestHandler Handler)
{
    public RestPathTemplate Template { get; } = new(Path);

    public required string Summary { get; init; }

    /// <summary>
    /// For a path without a group: whether the handler shows each token only its own groups. Otherwise the operation
    /// needs a token that is not limited to groups.
    /// </summary>
    public bool IsPerGroup { get; init; }

    /// <summary>Whether the operation also serves groups that only other members or clients declare.</summary>
    public bool ServesUndeclaredGroups { get; init; }

    /// <summary>
    /// Whether the operation also serves groups that only .NET clients declare, unless the server is open to a network.
    /// </summary>
    public bool ServesClientGroups { get; init; }

    /// <inheritdoc cref="Http.HttpRoute.IsBrief"/>
    public bool IsBrief { get; init; }

    /// <summary>Whether the operation needs no token.</summary>
    public bool IsAnonymous => Permission is ClientPermissions.None && !Template.HasGroup && !IsPerGroup;

    /// <summary>The query parameters and request headers. Any other query parameter is rejected.</summary>
    public RestParameter[] Parameters { get; init; } = [];

    /// <summary>The type of the JSON body, <see cref="Stream"/> for a raw value, or null to reject a body.</summary>
    public Type? RequestType { get; init; }

    public required RestResponse[] Responses { get; init; }

    /// <summary>The errors that are specific to this operation, for the OpenAPI document.</summary>
    public ApiError[] Errors { get; init; } = [];

    /// <summary>Returns whether this operation handles requests with the given method.</summary>
    public bool Serves(string method) => method == Method || (method is "HEAD" && Method is "GET");

    public bool HasParameter(string name) => Parameters.Any(parameter => parameter.Name == name);
}

/// <summary>
/// Handles a request that has matched a <see cref="RestOperation"/> and passed its checks. A handler reports an error
/// by throwing <see cref="Api.ApiException"/>.
/// </summary>
internal delegate Task RestHandler(RestRequest request);

/// <summary>Describes a response of a <see cref="RestOperation"/> for the OpenAPI document.</summary>
/// <param name="Status">The HTTP status code.</param>
/// <param name="Description">The meaning of the response.</param>
/// <param name="BodyType">The type of the JSON body, <see cref="Stream"/> for a raw value, or null for no body.</param>
internal sealed record RestResponse(int Status, string Description, Type? BodyType = null)
{
    public RestParameter[] Headers { get; init; } = [];
}
