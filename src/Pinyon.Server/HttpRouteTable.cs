using Pinyon.Server.Access;
using Pinyon.Server.Compatibility;
using Pinyon.Server.Configuration;
using Pinyon.Server.Configuration.Values;
using Pinyon.Server.Http;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Requests;
using Pinyon.Server.Http.Responses;

namespace Pinyon.Server;

/// <summary>
/// The routing table of the server, which maps every HTTP path to its handler. To add an HTTP API, write its handlers
/// in a new class and add their routes here.
/// </summary>
/// <remarks>
/// A route matches the request path exactly as the client sent it. Any path without its own route goes to the
/// compatibility API that is configured for the root. The paths are documented in docs/protocols/http.md. Unless a
/// route says otherwise, GET and HEAD require the read permission, and all other methods require the write permission.
/// </remarks>
internal sealed class HttpRouteTable
{
    private static readonly RequestError NotFoundOnApiPort =
        RequestError.NotFound("This port serves only /api?key={key}.");

    public HttpRouteTable(
        CompatibilityApiOptions options,
        IReadOnlyDictionary<string, Keyspace> keyspaces,
        MemberList members,
        AdminRoutes adminRoutes,
        RequestBodyReader bodies,
        BatchLimiter batches,
        StreamingResponse streaming)
    {
        Keyspace defaultKeyspace = keyspaces[PinyonNodeOptions.DefaultGroup];
        Keyspace apiKeyspace = keyspaces[options.ApiGroup];
        var sdcs = new SdcsApi(defaultKeyspace, bodies, batches, streaming);
        var gee = new GeecacheApi(apiKeyspace, keyspaces, streaming);
        var python = new PythonCacheApi(keyspaces, streaming);
        var documents = new DocumentsApi(defaultKeyspace, bodies, streaming);
        var spring = new SpringcacheApi(apiKeyspace, members, bodies, streaming);
        HttpRoute geeApi = new("api", gee.GetByQueryAsync) { IsReadOnly = true };
        HttpRoute[] routes =
        [
            .. adminRoutes.All,
            new("sdcs", sdcs.HandleAsync),
            new("sdcs/", sdcs.HandleAsync),
            .. WithPrefixedAliases("gee/", geeApi, new("_geecache/", gee.GetByPathAsync) { IsReadOnly = true }),
            new("cache/", python.GetAsync) { IsReadOnly = true },
            new("documents", documents.HandleAsync),
            new("documents/", documents.HandleAsync),
            .. WithPrefixedAliases(
                "spring/",
                new("api/get", spring.GetAsync) { IsReadOnly = true },
                new("api/set", spring.SetAsync) { Access = RouteAccess.Write },
                new("setpeer", spring.SetPeerAsync) { Access = RouteAccess.Write }),
            new(options.GeecachePath, gee.GetByPathAsync) { IsReadOnly = true },
            new(options.PythonPath, python.GetAsync) { IsReadOnly = true },
            options.Root is RootApi.Sdcs ? new("", sdcs.HandleAsync) : new("", documents.HandleAsync),
        ];
        Routes = [.. routes.DistinctBy(route => route.Path)];
        ApiPortRoutes = [geeApi, new("", context => HttpResponses.WriteErrorAsync(context, NotFoundOnApiPort))];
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

    private static HttpRoute[] WithPrefixedAliases(string prefix, params HttpRoute[] routes) =>
        [.. routes, .. routes.Select(route => route with { Path = prefix + route.Path })];
}
