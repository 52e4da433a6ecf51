using Pinyon.Server.Access;
using Pinyon.Server.Configuration;
using Pinyon.Server.Configuration.Values;
using Pinyon.Server.Http;
using Pinyon.Server.Http.Answers;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Requests;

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
internal sealed class HttpDialects
{
    private static readonly RequestFault NotTheApi = RequestFault.Missing("This port serves only /api?key={key}.");

    public HttpDialects(
        DialectOptions options,
        IReadOnlyDictionary<string, Keyspace> keyspaces,
        MemberList members,
        OperatorRoutes operators,
        RequestBodies bodies,
        LongAnswer longAnswer)
    {
        Keyspace usual = keyspaces[PinyonNodeOptions.DefaultGroup];
        Keyspace api = keyspaces[options.ApiGroup];
        var sdcs = new SdcsApi(usual, bodies, longAnswer);
        var gee = new GeecacheApi(api, keyspaces, longAnswer);
        var python = new PythonCacheApi(keyspaces, longAnswer);
        var documents = new DocumentsApi(usual, bodies, longAnswer);
        var spring = new SpringcacheApi(api, members, bodies, longAnswer);
        HttpRoute geeApi = new("api", gee.GetByQueryAsync) { IsReadOnly = true };
        HttpRoute[] routes =
        [
            .. operators.All,
            new("sdcs", sdcs.AnswerAsync),
            new("sdcs/", sdcs.AnswerAsync),
            .. AlsoUnder("gee/", geeApi, new("_geecache/", gee.GetByPathAsync) { IsReadOnly = true }),
            new("cache/", python.GetAsync) { IsReadOnly = true },
            new("documents", documents.AnswerAsync),
            new("documents/", documents.AnswerAsync),
            .. AlsoUnder(
                "spring/",
                new("api/get", spring.GetAsync) { IsReadOnly = true },
                new("api/set", spring.SetAsync) { Audience = Audience.Writers },
                new("setpeer", spring.SetPeerAsync) { Audience = Audience.Writers }),
            new(options.GeecachePath, gee.GetByPathAsync) { IsReadOnly = true },
            new(options.PythonPath, python.GetAsync) { IsReadOnly = true },
            options.Root is RootApi.Sdcs ? new("", sdcs.AnswerAsync) : new("", documents.AnswerAsync),
        ];
        Routes = [.. routes.DistinctBy(route => route.Path)];
        ApiPortRoutes = [geeApi, new("", context => Replies.FaultAsync(context, NotTheApi))];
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

    private static HttpRoute[] AlsoUnder(string prefix, params HttpRoute[] routes) =>
        [.. routes, .. routes.Select(route => route with { Path = prefix + route.Path })];
}
