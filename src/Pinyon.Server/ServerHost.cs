using System.Collections.Frozen;
using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging.Console;
using Pinyon.AspNetCore.Hosting;
using Pinyon.Etcd;
using Pinyon.Membership.Dns;
using Pinyon.Peering;
using Pinyon.Server.Access;
using Pinyon.Server.Configuration;
using Pinyon.Server.Configuration.Values;
using Pinyon.Server.Http;
using Pinyon.Server.Http.Answers;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Logging;
using Pinyon.Server.Membership;
using Pinyon.Server.Shell;
using Pinyon.Server.Telemetry;

namespace Pinyon.Server;

/// <summary>Builds and runs the standalone server: the cache node, its HTTP front end and its peer port.</summary>
internal static class ServerHost
{
    /// <summary>
    /// The maximum length of an HTTP request line in bytes. It fits a key of maximum length with every byte
    /// percent-encoded, plus 4 KB for the rest of the line.
    /// </summary>
    private const int MaxRequestLine = (3 * CacheKey.MaxLength) + (4 << 10);

    /// <summary>
    /// The maximum number of response bytes that Kestrel buffers per connection. Further writes wait until the client
    /// reads.
    /// </summary>
    private const int MaxResponseBuffer = 16 << 10;

    private static readonly TimeSpan HeadersTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(60);

    /// <summary>
    /// Builds the server application without starting it. Disposing the application also disposes the node.
    /// </summary>
    public static WebApplication Build(ServerOptions options) => Build(options, TimeProvider.System);

    /// <inheritdoc cref="Build(ServerOptions)"/>
    internal static WebApplication Build(ServerOptions options, TimeProvider time)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        var connections = new ConnectionQueue(options.MaxConnections);
        var start = new StartLog(options.LogLevel);
        ConfigureLogging(builder.Logging, options);
        start.Filter(builder.Logging);
        ConfigureServices(builder.Services, options, time);
        builder.WebHost.UseKestrelCore();
        builder.WebHost.ConfigureKestrel(kestrel => ConfigureKestrel(kestrel, options));
        builder.Services.AddSingleton(connections).AddConnectionLimit(connections);

        WebApplication app = builder.Build();
        app.Lifetime.ApplicationStarted.Register(start.End);
        app.Run(FrontEndOf(app.Services, options));
        return app;
    }

    /// <summary>
    /// Runs the server until it is asked to stop. At shutdown, first migrates the node's entries to other members while
    /// still serving clients, and only then stops the host, so the host's shutdown timeout does not include the
    /// migration.
    /// </summary>
    /// <returns>The exit code of the process.</returns>
    public static async Task<int> RunAsync(WebApplication app)
    {
        // Treat SIGHUP, which is sent when the terminal closes, as a graceful stop. Under nohup the signal remains
        // ignored.
        using var hangUp = PosixSignalRegistration.Create(PosixSignal.SIGHUP, signal =>
        {
            signal.Cancel = true;
            app.Lifetime.StopApplication();
        });
        try
        {
            await app.StartAsync();
            await Task.WhenAll(app.Services.GetServices<ICompanion>()
                .Select(companion => companion.RunAsync(app.Lifetime.ApplicationStopping)));
        }
        catch (OperationCanceledException) when (app.Lifetime.ApplicationStopping.IsCancellationRequested)
        {
            // Continue with the graceful shutdown. Even if the stop request came during startup, the node may already
            // have imported entries from other members.
        }

        await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, app.Lifetime.ApplicationStopping)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await app.Services.GetRequiredService<PeerPort>().LeaveAsync();
        await app.StopAsync();
        var node = app.Services.GetRequiredService<PinyonNode>();
        return node.Membership is IJoinedMembership { NameTaken.IsCancellationRequested: true }
            ? ExitCodes.BadConfiguration
            : ExitCodes.Ok;
    }

    private static RequestDelegate FrontEndOf(IServiceProvider services, ServerOptions options)
    {
        var dialects = services.GetRequiredService<HttpDialects>();
        var logger = services.GetRequiredService<ILogger<HttpFrontEnd>>();
        var access = services.GetRequiredService<ClientAccess>();
        var all = new HttpFrontEnd(logger, access, Traced(dialects.Routes));
        if (options.ApiPort is not { } apiPort) return all.AnswerAsync;
        var apiFrontEnd = new HttpFrontEnd(logger, access, Traced(dialects.ApiPortRoutes));
        return context => (IsAt(apiPort, context.Connection) ? apiFrontEnd : all).AnswerAsync(context);

        HttpRoute[] Traced(HttpRoute[] routes) => options.Otlp is null ? routes : [.. routes.Select(RequestTraces.Of)];

        static bool IsAt(BindAddress listener, ConnectionInfo connection) =>
            listener.CollidesWith(new BindAddress(connection.LocalIpAddress!, connection.LocalPort));
    }

    private static void AddFrontEnds(IServiceCollection services, ServerOptions options, TimeProvider time)
    {
        services.AddSingleton<IReadOnlyDictionary<string, Keyspace>>(provider =>
            provider.GetRequiredService<ServerGroups>().All.ToFrozenDictionary(
                group => group.Name,
                group => new Keyspace(provider.GetRequiredService<PinyonNode>().Group(group.Name)),
                StringComparer.Ordinal));
        services.AddSingleton(options.Dialects);
        services.AddSingleton(new RequestBodies((int)options.MaxBodyBytes, BodiesShare(options), time));
        services.AddSingleton<LongAnswer>();
        services.AddSingleton<MemberList>();
        services.AddSingleton<OperatorRoutes>();
        services.AddSingleton<HttpDialects>();
        if (options.ExpectedMembers.Count > 0) services.AddSingleton<ICompanion, RegistrationLog>();
        if (!options.IsInteractive) return;
        services.AddSingleton(Terminal.Open()).AddSingleton<ShellCommands>().AddSingleton<ICompanion, NodeShell>();
    }

    private static long BodiesShare(ServerOptions options) =>
        Math.Max(2 * options.MaxBodyBytes, options.MemoryBytes / 4);

    private static void ConfigureServices(IServiceCollection services, ServerOptions options, TimeProvider time)
    {
        services.AddSingleton(options);
        services.AddSingleton(time);
        services.Configure<HostOptions>(host => host.ShutdownTimeout = options.DrainTimeout);
        services.AddSingleton<ServerGroups>();
        // Register before the node, so that warnings are logged before the node's startup, which can take seconds.
        services.AddHostedService<LifeLog>();
        services.AddPinyon(options.Describe);
        services.AddOptions<PinyonOptions>().Configure<ServerGroups>(
            (pinyon, groups) => groups.All.ToList().ForEach(pinyon.Groups.Add));
        AddMembership(services, options, time);
        services.AddSingleton(provider => new ClientAccess(
            options.HttpSecurity.TokensFile, provider.GetRequiredService<ILogger<ClientAccess>>(), time));
        if (options.HttpSecurity.Certificate is { } certificate)
        {
            services.AddSingleton(provider => new HttpCertificate(
                certificate, provider.GetRequiredService<ILogger<HttpCertificate>>(), time));
        }

        AddFrontEnds(services, options, time);
        services.AddHostedService<HeapTrim>();
        services.AddHostedService<LoaderCheck>();
        services.AddSingleton<Heartbeats>();
    }

    /// <summary>
    /// Registers the configured membership provider (file, DNS or etcd), if any. The node resolves the provider from
    /// the services, as it does in any application, and the host disposes the provider.
    /// </summary>
    private static void AddMembership(IServiceCollection services, ServerOptions options, TimeProvider time)
    {
        if (options.MembersFile is { } file)
        {
            services.AddSingleton<IMembership>(provider => new FileMembership(
                file, options.Members, time, provider.GetRequiredService<ILogger<FileMembership>>()));
        }
        else if (options.Dns is { } name)
        {
            services.AddSingleton<IMembership>(provider => new DnsMembership(
                options.Members[0], name, provider.GetRequiredService<PeerTransport>(),
                provider.GetRequiredService<ILoggerFactory>(), time));
        }
        else if (options.Etcd is { } etcd)
        {
            services.AddSingleton<IMembership>(provider => new EtcdMembership(
                options.Members[0], etcd, provider.GetRequiredService<PeerTransport>(),
                provider.GetRequiredService<ILoggerFactory>(), time));
        }
    }

    private static void ConfigureLogging(ILoggingBuilder logging, ServerOptions options)
    {
        logging.SetMinimumLevel(options.LogLevel);
        logging.AddFilter("Microsoft", LogLevel.Warning);
        // At lower levels, gRPC logs a stack trace for every call that a member cancels.
        logging.AddFilter("Grpc", LogLevel.Warning);

        // Turn this category off completely. At Information it logs every request, and at any other level it still
        // creates an activity and a logging scope per request.
        logging.AddFilter("Microsoft.AspNetCore.Hosting.Diagnostics", LogLevel.None);
        AddConsole(logging, options.LogsJson);
        if (options.Otlp is { } otlp) OtlpExport.Add(logging, otlp, options.Name);

        // Wrap every logger provider in a rate limiter, so that clients cannot flood the log.
        foreach (var provider in logging.Services.Where(each => each.ServiceType == typeof(ILoggerProvider)).ToList())
        {
            logging.Services.Remove(provider);
            logging.Services.AddSingleton<ILoggerProvider>(services => new StrangersLog(
                (ILoggerProvider)(provider.ImplementationFactory?.Invoke(services)
                    ?? ActivatorUtilities.CreateInstance(services, provider.ImplementationType!)),
                services.GetRequiredService<TimeProvider>()));
        }
    }

    private static void AddConsole(ILoggingBuilder logging, bool isJson)
    {
        if (isJson)
        {
            logging.AddJsonConsole(console =>
            {
                console.UseUtcTimestamp = true;
                console.TimestampFormat = "yyyy-MM-ddTHH:mm:ss.fffZ";
            });
            return;
        }

        logging.Services.AddSingleton<ConsoleFormatter, TextLog>();
        logging.AddConsole(console => console.FormatterName = TextLog.FormatName);
    }

    private static void ConfigureKestrel(KestrelServerOptions kestrel, ServerOptions options)
    {
        kestrel.AddServerHeader = false;
        kestrel.Limits.MaxRequestBodySize = null;
        kestrel.Limits.MinRequestBodyDataRate = null; // RequestBodies enforces its own minimum data rate.
        kestrel.Limits.MaxRequestLineSize = MaxRequestLine;
        kestrel.Limits.MaxRequestBufferSize = MaxRequestLine;
        kestrel.Limits.MaxResponseBufferSize = MaxResponseBuffer;
        kestrel.Limits.RequestHeadersTimeout = HeadersTimeout;
        kestrel.Limits.KeepAliveTimeout = IdleTimeout;
        kestrel.Listen(options.Http.ToEndPoint(), Configure);
        if (options.ApiPort is { } api) kestrel.Listen(api.ToEndPoint(), Configure);

        void Configure(ListenOptions listen)
        {
            // Allow only HTTP/1.1. With HTTP/2, one connection could have a hundred concurrent requests and bypass the
            // connection limit.
            listen.Protocols = HttpProtocols.Http1;
            listen.GiveBackPlaces();
            kestrel.ApplicationServices.GetRequiredService<Heartbeats>().Use(listen);
            kestrel.ApplicationServices.GetService<HttpCertificate>()?.Use(listen);
            listen.AnswerHalfClosed(); // Add this after TLS, because it has to wrap the decrypted stream.
        }
    }
}
