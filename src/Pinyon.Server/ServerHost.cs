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

/// <summary>Builds a node: the cache, its front ends, and the endpoint for its peers.</summary>
internal static class ServerHost
{
    /// <summary>
    /// The longest request line: a key of maximum length with every byte escaped, and the rest of the line.
    /// </summary>
    private const int MaxRequestLine = (3 * CacheKey.MaxLength) + (4 << 10);

    /// <summary>More of an answer waits in memory only while the client reads.</summary>
    private const int MaxResponseBuffer = 16 << 10;

    private static readonly TimeSpan HeadersTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(60);

    /// <summary>Builds the node without starting it; disposing the application disposes the node.</summary>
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

    /// <summary>Runs the node until a signal ends it. Its entries go to other members first, while it still answers
    /// clients; the time of the host's own end counts from then on.</summary>
    /// <returns>The exit code.</returns>
    public static async Task<int> RunAsync(WebApplication app)
    {
        // A closed terminal is an ordinary stop. Under nohup the signal stays ignored.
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
            // Even if its end came while it was starting, it may have entries of others already.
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
        var api = new HttpFrontEnd(logger, access, Traced(dialects.ApiPortRoutes));
        return context => (IsAt(apiPort, context.Connection) ? api : all).AnswerAsync(context);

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
        services.AddHostedService<LifeLog>();   // before the node, whose start may take seconds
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

    /// <summary>Adds a source of members that is not the node's own: the node finds it as it finds that of any
    /// application, and it ends with the host.</summary>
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
        logging.AddFilter("Grpc", LogLevel.Warning);   // it logs each call that a member gives up, with a stack

        // It logs each request as information, and at any other level only makes an activity and a scope for each.
        logging.AddFilter("Microsoft.AspNetCore.Hosting.Diagnostics", LogLevel.None);
        AddConsole(logging, options.LogsJson);
        if (options.Otlp is { } otlp) OtlpExport.Add(logging, otlp, options.Name);

        // Each provider writes for a limit in front of it.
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
        kestrel.Limits.MinRequestBodyDataRate = null;   // RequestBodies has one
        kestrel.Limits.MaxRequestLineSize = MaxRequestLine;
        kestrel.Limits.MaxRequestBufferSize = MaxRequestLine;
        kestrel.Limits.MaxResponseBufferSize = MaxResponseBuffer;
        kestrel.Limits.RequestHeadersTimeout = HeadersTimeout;
        kestrel.Limits.KeepAliveTimeout = IdleTimeout;
        kestrel.Listen(options.Http.ToEndPoint(), Configure);
        if (options.ApiPort is { } api) kestrel.Listen(api.ToEndPoint(), Configure);

        void Configure(ListenOptions listen)
        {
            listen.Protocols = HttpProtocols.Http1;   // with HTTP/2 a connection could hold a hundred requests
            listen.GiveBackPlaces();
            kestrel.ApplicationServices.GetRequiredService<Heartbeats>().Use(listen);
            kestrel.ApplicationServices.GetService<HttpCertificate>()?.Use(listen);
            listen.AnswerHalfClosed();   // by what is decrypted
        }
    }
}
