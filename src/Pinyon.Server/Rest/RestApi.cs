using System.Diagnostics;
using Microsoft.Net.Http.Headers;
using Pinyon.Server.Access;
using Pinyon.Server.Api;
using Pinyon.Server.Http.Requests;
using Pinyon.Server.Http.Responses;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Server.Rest;

/// <summary>
/// Dispatches the requests under <c>/v1/</c>. Finds the request's row in the table of operations, makes the checks that
/// the row implies, and calls its handler.
/// </summary>
/// <param name="endpoints">The parts of the table of operations.</param>
/// <param name="groups">The node's cache groups.</param>
internal sealed class RestApi(IEnumerable<IRestEndpoints> endpoints, ServedGroupDirectory groups)
{
    /// <summary>The headers that make a write conditional. Ignoring one could overwrite data.</summary>
    private static readonly string[] ConditionHeaders =
        [HeaderNames.IfMatch, HeaderNames.IfNoneMatch, RestHeaders.Lease];

    private static readonly ProblemResponse PathNotFound = new(ApiError.PathNotFound);

    private readonly RestOperation[] _operations = [.. endpoints.SelectMany(part => part.Operations)];

    /// <summary>Whether the server accepts clients from a network without tokens.</summary>
    public bool HasOpenAccess { get; init; }

    /// <inheritdoc cref="Http.HttpHandler"/>
    public Task HandleAsync(HttpContext context, ReadOnlySpan<char> path, ClientGrant grant)
    {
        string method = context.Request.Method;
        foreach (RestOperation operation in _operations)
        {
            if (operation.Serves(method) && operation.Template.TryMatch(path, out var group, out var key))
            {
                return InvokeAsync(operation, context, grant, group, key);
            }
        }

        return GetAllowedMethods(path) is { Length: > 0 } allowed
            ? HttpResponses.WriteMethodNotAllowedAsync(context, allowed)
            : PathNotFound.WriteAsync(context);
    }

    private Task InvokeAsync(
        RestOperation operation,
        HttpContext context,
        ClientGrant grant,
        ReadOnlySpan<char> group,
        ReadOnlySpan<char> key)
    {
        if (Activity.Current is { } span) span.DisplayName = $"{context.Request.Method} {operation.Path}";

        // 1. Check the permission first, so that a client without it learns nothing, not even whether a group exists.
        if (group.Contains('%')) group = PercentDecoder.GetString(group, "The group");
        if (Authorize(operation, grant, group, out ServedGroup? served) is { } denial)
        {
            return HttpResponses.WriteErrorAsync(context, RequestError.Denied(denial));
        }

        if (operation.Template.HasGroup) served ??= FindUndeclared(context.Request, operation, group.ToString());
        if (operation.Template.HasGroup && served is null)
        {
            throw new ApiException(ApiError.GroupNotFound, $"The node has no group '{group}'. /v1/groups lists them.");
        }

        // 2. Reject every part of the request that the handler would ignore.
        var query = RestQuery.Parse(context.Request.QueryString, operation.Parameters);
        if (operation.RequestType is null) ThrowIfHasBody(context.Request);
        if (operation.Method is not "GET") ThrowIfHasUnsupportedCondition(operation, context.Request.Headers);

        // 3. Decode the key, and call the handler. An HTTP cache would miss later writes, so it must always ask again.
        if (operation.Method is "GET" or "HEAD") context.Response.Headers.CacheControl = "no-cache";
        CacheKey cacheKey = operation.Template.HasKey ? RestKey.Decode(key, query) : default;
        var request = new RestRequest(context, grant, served!, cacheKey, query);
        return !operation.IsBrief && IoThread.IsInUse
            ? HandleOnThreadPoolAsync(operation, request)
            : operation.Handler(request);
    }

    private static async Task HandleOnThreadPoolAsync(RestOperation operation, RestRequest request)
    {
        await IoThread.LeaveAsync();
        await operation.Handler(request);
    }

    private AccessDenial? Authorize(
        RestOperation operation, ClientGrant grant, ReadOnlySpan<char> group, out ServedGroup? served)
    {
        if (operation.Template.HasGroup) return groups.Open(grant, group, operation.Permission, out served);

        served = null;
        if (operation.IsAnonymous) return null;
        return operation.IsPerGroup ? grant.CheckAnyGroup(operation.Permission) : grant.CheckNode(operation.Permission);
    }

    // The groups of .NET clients can contain sessions, and the server's operator has not chosen to serve them.
    private ServedGroup? FindUndeclared(HttpRequest request, RestOperation operation, string group)
    {
        if (operation.ServesUndeclaredGroups) return groups.FindUndeclared(group);
        if (!groups.IsForClients(group)) return null;

        // The holder of a lease could not store its value, and would only delay the application's loads.
        bool isServed = operation.ServesClientGroups && !FormParser.HasField(request.QueryString, "lease");
        if (isServed && !HasOpenAccess) return groups.FindUndeclared(group);

        string fix = isServed
            ? "To read or delete its entries, start the server with --tokens, or let it listen only on loopback."
            : "To store or change its entries, declare the group with --groups.";
        throw new ApiException(ApiError.PermissionDenied, $"The group '{group}' belongs to .NET clients. {fix}");
    }

    private static void ThrowIfHasBody(HttpRequest request)
    {
        if (request.ContentLength > 0 || request.Headers.TransferEncoding.Count > 0)
        {
            throw ApiException.Invalid("This operation takes no body. Send its arguments in the query string.");
        }
    }

    private static void ThrowIfHasUnsupportedCondition(RestOperation operation, IHeaderDictionary headers)
    {
        foreach (string name in ConditionHeaders)
        {
            if (headers.ContainsKey(name) && !operation.HasParameter(name))
            {
                throw ApiException.Invalid($"This operation does not support the header {name}.");
            }
        }
    }

    /// <summary>Returns the value of the <c>Allow</c> header for a path. It is empty for an unknown path.</summary>
    private string GetAllowedMethods(ReadOnlySpan<char> path)
    {
        List<string> methods = [];
        foreach (RestOperation operation in _operations)
        {
            if (!operation.Template.TryMatch(path, out _, out _)) continue;
            methods.Add(operation.Method);
            if (operation.Serves("HEAD")) methods.Add("HEAD");
        }

        return string.Join(", ", methods.Distinct(StringComparer.Ordinal));
    }
}
