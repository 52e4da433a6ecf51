using System.Net;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Pinyon.Server.Access;
using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Access;

/// <summary>Tests the warning about a network address without tokens, on a server that opens no client port.</summary>
public sealed class OpenAccessTests
{
    private const string Warning = "can read, change and clear the cache";

    [Theory]
    [InlineData("--http 0.0.0.0:8080", true)]
    [InlineData("--resp 0.0.0.0:6379", true)]
    [InlineData("--http 0.0.0.0:8080 --tokens tokens --insecure-peers", false)]
    [InlineData("--http 8080", false)]
    public async Task The_log_the_dashboard_and_the_report_for_doctor_warn_about_open_access(string flags, bool warns)
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        (string token, string line) = TokenList.Generate("operator", "admin");
        using TestMachine machine = new TestMachine().WithFile("tokens", line);
        int port = Ports.Next();
        string arguments = $"--name me --static me=127.0.0.1:{port} --peer-listen {port} --memory 16MB {flags}";
        await using WebApplication app = ServerHost.Build(machine.OptionsOf(arguments.Split(' ')));
        using var log = new FakeLoggerProvider();
        app.Services.GetRequiredService<ILoggerFactory>().AddProvider(log);
        await app.Services.GetRequiredService<PinyonNode>().JoinAsync(cancellation);

        await app.Services.GetServices<IHostedService>().OfType<LifetimeLog>().Single().StartingAsync(cancellation);

        log.Collector.GetTexts(LogLevel.Warning).Any(each => each.Contains(Warning)).ShouldBe(warns);
        (await GetAsync(app, "/ui/api/state", token)).Contains(Warning).ShouldBe(warns);
        (await GetAsync(app, "/v1/members", token)).Contains("\"open_access\"").ShouldBe(warns);
    }

    private static async Task<string> GetAsync(WebApplication app, string path, string token)
    {
        using var body = new MemoryStream();
        var context = new DefaultHttpContext { RequestServices = app.Services, Response = { Body = body } };
        context.Connection.RemoteIpAddress = IPAddress.Loopback;
        context.Request.Method = HttpMethods.Get;
        context.Request.Headers.Authorization = $"Bearer {token}";
        context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget = path;

        await ((IApplicationBuilder)app).Build()(context);

        await context.Response.CompleteAsync();
        context.Response.StatusCode.ShouldBe(StatusCodes.Status200OK);
        return Encoding.UTF8.GetString(body.ToArray());
    }
}
