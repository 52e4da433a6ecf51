using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Server.Access;
using Pinyon.Server.Admin;

namespace Pinyon.Server.Tests.Http;

/// <summary>Tests which clients may request a node to leave when tokens are not configured.</summary>
public sealed class LeaveApiTests : IHostApplicationLifetime, IDisposable
{
    private readonly TokenAuthenticator _access = new(null, NullLogger.Instance, TimeProvider.System);
    private readonly CancellationTokenSource _stopping = new();

    public CancellationToken ApplicationStarted => CancellationToken.None;

    public CancellationToken ApplicationStopping => _stopping.Token;

    public CancellationToken ApplicationStopped => CancellationToken.None;

    void IHostApplicationLifetime.StopApplication() => _stopping.Cancel();

    public void Dispose()
    {
        _access.Dispose();
        _stopping.Dispose();
    }

    [Theory]
    [InlineData("POST", "127.0.0.1", null, 202)]
    [InlineData("POST", "::1", null, 202)]
    [InlineData("POST", "::ffff:127.0.0.1", null, 202)]
    [InlineData("POST", "10.0.0.7", null, 403)]
    [InlineData("POST", "127.0.0.1", "http://pinyon.example", 403)]
    [InlineData("GET", "127.0.0.1", null, 405)]
    public async Task Request_FromAClient_StopsTheNodeIfAllowed(
        string method, string client, string? page, int status)
    {
        var context = new DefaultHttpContext();
        context.Request.Method = method;
        context.Connection.RemoteIpAddress = IPAddress.Parse(client);
        if (page is not null) context.Request.Headers.Origin = page;

        await new LeaveApi(_access, this).HandleAsync(context);

        context.Response.StatusCode.ShouldBe(status);
        _stopping.IsCancellationRequested.ShouldBe(status == 202);
    }
}
