using Pinyon.Server.Access;
using Pinyon.Server.Compatibility;
using Pinyon.Server.Configuration;
using Pinyon.Server.Configuration.Values;
using Pinyon.Server.Http;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Requests;
using Pinyon.Server.Http.Responses;
using Pinyon.Server.Rest;

namespace Pinyon.Server;

/// <summary>
/// The routing table of the server, which maps every HTTP path to its handler. To add an HTTP API, write its handlers
/// in a new class and add their routes here.
/// </summary>
/// <remarks>
/// A route matches the request path exactly as the client sent it. Any path without its own route goes to the
/// compatibility API that is configured for the root. docs/server/http-reference.md lists the paths. Unless a
/// route says otherwise, GET and HEAD require the read permission, and all other methods require the write permission.
/// </remarks>
internal sealed class HttpRouteTable
{
    private static readonly RequestError NotFoundOnApiPort =
        RequestError.NotFound("This port serves only /api?key={key}.");

    public HttpRouteTable(
        CompatibilityApiOptions options,
        ServedGroupDirectory groups,
        MemberList members,
        RestApi rest,
        AdminRoutes adminRoutes,
        RequestBodyReader bodies,
        BatchLimiter batches,
        StreamingResponse streaming)
    {
        // These two groups are opened once, not per request. Each route that uses one must name it in HttpRoute.Group.
        IReadOnlyDictionary<string, ServedGroup> allGroups = groups.GetVisible(ClientGrant.Unlimited);
        ServedGroup defaultGroup = allGroups[PinyonNodeOptions.DefaultGroup];
        ServedGroup apiGroup = allGroups[options.ApiGroup];
        var sdcs = new SdcsApi(defaultGroup, bodies, batches, streaming);
        var gee = new GeecacheApi(apiGroup, groups, streaming);
        var python = new PythonCacheApi(groups, streaming);
        var documents = new DocumentsApi(defaultGroup, bodies, streaming);
        var spring = new SpringcacheApi(apiGroup, members, bodies, streaming);
        HttpRoute sdcsPaths = new("sdcs/", (context, path, _) => sdcs.HandleAsync(context, path, otherRoutes: []))
        {
            Group = PinyonNodeOptions.DefaultGroup,
            IsBrief = true,
        };
        HttpRoute documentsRoot = Brief(new("", documents.HandleAsync) { Group = PinyonNodeOptions.DefaultGroup });
        HttpRoute geeApi = Brief(new("api", gee.GetByQueryAsync) { IsReadOnly = true, Group = options.ApiGroup });
        HttpRoute geePaths = Brief(new("_geecache/", gee.GetByPathAsync) { IsReadOnly = true, IsPerGroup = true });
        HttpRoute pythonPaths = Brief(new("cache/", python.GetAsync) { IsReadOnly = true, IsPerGroup = true });
        HttpRoute homePage = new("", RedirectToDashboardAsync) { Access = RouteAccess.Anonymous };
        HttpRoute[] endpoints =
        [
            new(ProblemResponse.PathPrefix, rest.HandleAsync)
            {
                Access = RouteAccess.PerOperation,
                IsBrief = true, // Each operation decides again.
            },
            .. adminRoutes.All,
            sdcsPaths with { Path = "sdcs" },
            sdcsPaths,
            .. WithPrefixedAliases("gee/", geeApi, geePaths),
            pythonPaths,
            documentsRoot with { Path = "documents" },
            documentsRoot with { Path = "documents/" },
            .. WithPrefixedAliases(
                "spring/",
                Brief(new("api/get", spring.GetAsync) { IsReadOnly = true, Group = options.ApiGroup }),
                Brief(new("api/set", spring.SetAsync) { Access = RouteAccess.Write, Group = options.ApiGroup }),
                new("setpeer", spring.SetPeerAsync) { Access = RouteAccess.Write }),
            geePaths with { Path = options.GeecachePath },
            pythonPaths with { Path = options.PythonPath },
        ];
        HttpRoute sdcsRoot = sdcsPaths with
        {
            Path = "",
            Handler = (context, path, _) => sdcs.HandleAsync(context, path, otherRoutes: endpoints),
        };
        HttpRoute root = (options.Root is RootApi.Sdcs ? sdcsRoot : documentsRoot) with { HomePage = homePage };
        Routes = [.. endpoints.Append(root).DistinctBy(route => route.Path)];
        ApiPortRoutes =
        [
            geeApi,
            new("", context => HttpResponses.WriteErrorAsync(context, NotFoundOnApiPort)) { IsPerGroup = true },
        ];
    }

    /// <summary>
    /// The routes of the main HTTP port, in matching order. The first match handles the request, and the last route
    /// matches every path.
    /// </summary>
    public HttpRoute[] Routes { get; }

    /// <summary>
    /// The routes of the optional <c>--api-port</c>, which serves only GeeCache's <c>/api</c> endpoint. The last route
    /// responds to every other path with 404.
    /// </summary>
    public HttpRoute[] ApiPortRoutes { get; }

    private static Task RedirectToDashboardAsync(HttpContext context)
    {
        context.Response.Redirect("./ui/"); // A relative URL also works behind a proxy's path prefix.
        return Task.CompletedTask;
    }

    private static HttpRoute Brief(HttpRoute route) => route with { IsBrief = true };

    private static HttpRoute[] WithPrefixedAliases(string prefix, params HttpRoute[] routes) =>
        [.. routes, .. routes.Select(route => route with { Path = prefix + route.Path })];
}
