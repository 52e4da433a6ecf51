using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Server.Access;
using Pinyon.Server.Http;
using Pinyon.Server.Tests.Configuration;

namespace Pinyon.Server.Tests;

public sealed class HttpRouteTableTests
{
    [Fact]
    public async Task The_HTTP_reference_page_matches_the_route_table()
    {
        IEnumerable<HttpRoute> routes =
            (await RoutesAsync()).SkipLast(1).Where(route => route.Access is not RouteAccess.PerOperation);
        string rows = string.Concat(routes.Select(route =>
            $"| `/{route.Path}{(route.Path.EndsWith('/') ? "…" : "")}` | {route.GetRequiredPermission(isRead: true)} "
                + $"| {(route.IsReadOnly ? "–" : route.GetRequiredPermission(isRead: false))} |\n")).ToLowerInvariant();

        GeneratedPage.TableShouldBeCurrent(
            "server/http-reference.md",
            "HttpRouteTable.cs",
            $"| Path | Permission for GET and HEAD | Permission for other methods |\n|---|---|---|\n{rows}");
    }

    [Fact]
    public async Task No_route_shadows_another_and_every_route_path_is_a_key_under_sdcs()
    {
        HttpRoute[] routes = await RoutesAsync();

        foreach (HttpRoute route in routes)
        {
            routes.First(each => each.Matches(route.Path)).ShouldBeSameAs(route);
            routes.First(each => each.Matches($"sdcs/{route.Path}")).Path.ShouldBe("sdcs/");
        }
    }

    [Fact]
    public async Task A_base_path_that_overlaps_another_route_is_refused()
    {
        using var scene = new TestMachine();
        foreach (HttpRoute route in (await RoutesAsync()).Where(route => route.Path.Contains('/')))
        {
            string flag = route.Path == "cache/" ? "--geecache-path" : "--basepath";
            scene.ErrorsOf(flag, route.Path.Split('/')[0]).ShouldHaveSingleItem().ShouldContain(" overlaps with ");
        }

        scene.ErrorsOf("--geecache-path", "/a/b", "--basepath", "/a")
            .ShouldBe(["--basepath /a/ overlaps with /a/b/; choose another path."]);
    }

    private static async Task<HttpRoute[]> RoutesAsync()
    {
        using var scene = new TestMachine();
        await using WebApplication app = ServerHost.Build(scene.OptionsOf("--memory", "16MB"));
        return app.Services.GetRequiredService<HttpRouteTable>().Routes;
    }
}
