using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests;

/// <summary>Tests the server's host in the test process.</summary>
public sealed class ServerHostTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon-host-");
    private readonly FakeTimeProvider _time = new();

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task The_members_file_is_no_longer_read_after_the_host_is_disposed()
    {
        string file = Path.Combine(_directory.FullName, "members");
        await File.WriteAllTextAsync(file, "me=me.test:1\n", TestContext.Current.CancellationToken);
        using var scene = new TestMachine();
        WebApplication app = ServerHost.Build(
            scene.OptionsOf("--name", "me", "--members-file", file, "--memory", "16MB", "--peer-listen", "2"), _time);
        var source = app.Services.GetRequiredService<IMembershipProvider>();
        await WriteAsync("me=me.test:1, you=you.test:1");
        source.Current.Members.Length.ShouldBe(2);

        await app.DisposeAsync();
        await WriteAsync("me=me.test:1");

        source.Current.Members.Length.ShouldBe(2);

        async Task WriteAsync(string text)
        {
            await File.WriteAllTextAsync(file, $"{text}\n", TestContext.Current.CancellationToken);
            for (int i = 0; i < 3; i++) _time.Advance(TimeSpan.FromSeconds(1));
        }
    }
    [Theory]
    [InlineData("--http", "--peer-listen")]
    [InlineData("--peer-listen", "--http")]
    public async Task A_port_taken_after_validation_causes_one_startup_error_and_no_log_line(string taken, string free)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        int port = ((IPEndPoint)listener.LocalEndpoint).Port;
        using var scene = new TestMachine();
        await using WebApplication app = ServerHost.Build(
            scene.OptionsOf(taken, $"{port}", free, $"{Ports.Next()}", "--memory", "16MB"), TimeProvider.System);
        using var log = new FakeLoggerProvider();
        app.Services.GetRequiredService<ILoggerFactory>().AddProvider(log);

        var fault = await Should.ThrowAsync<Exception>(app.StartAsync(TestContext.Current.CancellationToken));

        StartupErrors.GetMessages(fault).ShouldHaveSingleItem().ShouldContain($"127.0.0.1:{port}");
        log.Collector.GetTexts(LogLevel.Warning).ShouldBeEmpty();
    }

    [Fact]
    public async Task The_hosting_diagnostics_logger_stays_disabled_even_at_debug_level()
    {
        using var scene = new TestMachine();
        await using WebApplication app = ServerHost.Build(
            scene.OptionsOf("--log-level", "debug", "--memory", "16MB"), TimeProvider.System);

        ILogger logger = app.Services.GetRequiredService<ILoggerFactory>()
            .CreateLogger("Microsoft.AspNetCore.Hosting.Diagnostics");

        logger.IsEnabled(LogLevel.Critical).ShouldBeFalse();
    }

    [Theory]
    [InlineData("0.0.0.0:9527", true)]
    [InlineData("127.0.0.1:9527", false)]
    public async Task Tokens_over_plain_HTTP_cause_a_warning_unless_the_address_is_loopback(
        string address, bool isWarned)
    {
        using TestMachine scene = new TestMachine().WithFile("tokens", "");
        await using WebApplication app = ServerHost.Build(
            scene.OptionsOf("--http", address, "--tokens", "tokens", "--memory", "16MB"), TimeProvider.System);
        using var log = new FakeLoggerProvider();
        app.Services.GetRequiredService<ILoggerFactory>().AddProvider(log);

        LifetimeLog life = app.Services.GetServices<IHostedService>().OfType<LifetimeLog>().Single();
        await life.StartedAsync(TestContext.Current.CancellationToken);

        log.Collector.GetTexts(LogLevel.Warning).ShouldBe(!isWarned ? [] :
        [
            $"Clients send their tokens to {address} unencrypted, so anyone on the network path can steal them. "
                + "Enable TLS with --http-cert and --http-key.",
        ]);
    }

    [Fact]
    public void An_unexpected_exception_is_not_treated_as_a_known_startup_error() =>
        StartupErrors.GetMessages(new InvalidOperationException()).ShouldBeEmpty();
}
