using Pinyon.Server.Access;
using Pinyon.Server.Configuration;
using Pinyon.Server.Configuration.Values;
using Pinyon.Server.Http;
using Pinyon.Server.Http.Answers;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Requests;

namespace Pinyon.Server;

/// <summary>Every HTTP path of a node. A new dialect is a file in Http/, and its lines in this table.</summary>
/// <remarks>
/// One rule: a path of this table is ours, exactly as the client sends it; every other path belongs to the dialect at
/// the root. docs/protocols/http.md lists them. GET and HEAD need the right to read and the other methods the right to
/// write, unless a line says otherwise.
/// </remarks>
internal sealed class HttpDialects
{
    private static readonly RequestFault NotTheApi = RequestFault.Missing("This port answers only /api?key={key}.");

    public HttpDialects(
        DialectOptions options,
        IReadOnlyDictionary<string, Keyspace> keyspaces,
        MemberList members,
        OperatorRoutes operators,
        RequestBodies bodies,
        LongAnswer longAnswer)
    {
        (Keyspace usual, Keyspace api) = (keyspaces[PinyonNodeOptions.DefaultGroup], keyspaces[options.ApiGroup]);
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

    /// <summary>The first that matches answers; the last one matches every path.</summary>
    public HttpRoute[] Routes { get; }

    /// <summary>The same for the port that has only the API of GeeCache.</summary>
    public HttpRoute[] ApiPortRoutes { get; }

    private static HttpRoute[] AlsoUnder(string prefix, params HttpRoute[] routes) =>
        [.. routes, .. routes.Select(route => route with { Path = prefix + route.Path })];
}
