using System.Diagnostics.Metrics;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging.Console;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Hosting;
using Pinyon.Operations;
using Pinyon.Peering;
using Pinyon.Resp.Keyspaces;
using Pinyon.Server.Access;
using Pinyon.Server.Api;
using Pinyon.Server.Configuration;
using Pinyon.Server.Configuration.Values;
using Pinyon.Server.Files;
using Pinyon.Server.Grpc;
using Pinyon.Server.Http;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Responses;
using Pinyon.Server.Http.Transport;
using Pinyon.Server.Logging;
using Pinyon.Server.Membership;
using Pinyon.Server.Resp;
using Pinyon.Server.Rest;
using Pinyon.Server.Rest.Cluster;
using Pinyon.Server.Rest.Data;
using Pinyon.Server.Rest.OpenApi;
using Pinyon.Server.Shell;
using Pinyon.Server.Supervision;
using Pinyon.Server.Telemetry;

namespace Pinyon.Server;

/// <summary>Builds and runs the standalone server: the cache node, its front ends and its peer port.</summary>
internal static class ServerHost
{
    /// <summary>
    /// The maximum length of an HTTP request line in bytes. It fits a key of maximum length with every byte
    /// percent-encoded, plus 4 KB for the rest of the line. <see cref="RequestHeadMeter"/> limits the total.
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
        var startupFilter = new StartupLogFilter(options.LogLevel);
        string nodeName = ResolveNodeName(builder.Services, options.Node);
        ConfigureLogging(builder.Logging, options, nodeName);
        startupFilter.AddTo(builder.Logging);
        ConfigureServices(builder.Services, options, time);
        builder.WebHost.UseKestrelCore();
        builder.WebHost.ConfigureKestrel(kestrel => ConfigureKestrel(kestrel, options));
        builder.Services.AddSingleton(provider => CreateConnectionLimiter(provider, options))
            .AddConnectionLimit(options.Node.MemoryPlan.ClientReadBufferBytes);

        WebApplication app = builder.Build();
        app.Lifetime.ApplicationStarted.Register(startupFilter.OnStarted);
        var reportSource = new ServerReportSource(
            options,
            app.Services.GetService<HttpsCertificateProvider>(),
            app.Services.GetRequiredService<ReloadMonitor>());
        var node = app.Services.GetRequiredService<PinyonNode>();
        node.Api.AddReportSource(reportSource);
        if (options.RefusesPublicPeers)
        {
            app.Services.GetRequiredService<PeeringOptions>().FindRefusal = static (peer, own) =>
                PublicClientDetector.IsPublic(peer, own) ? PublicClientDetector.PeerRefusalMessage : null;
        }

        RequestDelegate http = CreateRequestHandler(app.Services, options);
        app.Run(options.Grpc is null ? http : GrpcSetup.CreateHandler(app.Services, http));
        return app;
    }

    /// <summary>
    /// Runs the server until it is asked to stop. At shutdown, first migrates the node's entries to other members while
    /// still serving clients, and then stops the host. The migration therefore does not count against the host's
    /// shutdown timeout.
    /// </summary>
    /// <returns>The exit code of the process.</returns>
    /// <exception cref="StartupException">The node cannot understand the running members of its cluster.</exception>
    public static async Task<int> RunAsync(WebApplication app)
    {
        var membership = app.Services.GetRequiredService<NodeHostedService>();
        var reloader = app.Services.GetRequiredService<ConfigurationReloader>();
        bool hasShell = app.Services.GetRequiredService<ServerOptions>().IsInteractive;
        using var signals = new StopSignalHandler(app.Lifetime, membership, hasShell ? null : reloader.Request);
        Task<string> incompatibility = app.Services.GetRequiredService<PinyonNode>().Api.Health.IncompatibleCluster;
        _ = StopAfterAsync(incompatibility, app.Lifetime);
        try
        {
            await app.StartAsync();
            var shell = app.Services.GetService<NodeShell>();
            if (shell is not null) await shell.RunAsync(app.Lifetime.ApplicationStopping);
        }
        catch (OperationCanceledException) when (app.Lifetime.ApplicationStopping.IsCancellationRequested)
        {
            // Ignore the cancellation and continue with the graceful shutdown below. Even if the stop request came
            // during startup, the node may already have imported entries that it must migrate back.
        }

        await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, app.Lifetime.ApplicationStopping)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await membership.LeaveAsync();
        await app.StopAsync();
        return incompatibility.IsCompleted ? throw new StartupException(await incompatibility) : ExitCodes.Ok;
    }

    private static async Task StopAfterAsync(Task cause, IHostApplicationLifetime lifetime)
    {
        await cause;
        lifetime.StopApplication();
    }

    private static ClientConnectionLimiter CreateConnectionLimiter(IServiceProvider services, ServerOptions options)
    {
        var node = services.GetRequiredService<PinyonNode>();
        int extraConnections = options.HasRespPort ? RespHost.ExtraConnections : 0;
        long extraBytes = options.Node.MemoryPlan.GetExtraConnectionBytes(options.MaxConnections);
        var extraMemory = new MemoryBudget(extraBytes, parent: node.Api.RequestMemory, share: 0);
        return new ClientConnectionLimiter(options.MaxConnections + extraConnections, extraMemory)
        {
            OnRejected = node.Api.Health.Refusals.OnConnectionRefused,
        };
    }

    private static RequestDelegate CreateRequestHandler(IServiceProvider services, ServerOptions options)
    {
        var routeTable = services.GetRequiredService<HttpRouteTable>();
        var logger = services.GetRequiredService<ILogger<HttpFrontEnd>>();
        var access = services.GetRequiredService<TokenAuthenticator>();
        HttpFrontEnd mainFrontEnd = CreateFrontEnd(options.Http, routeTable.Routes);
        if (options.ApiPort is not { } apiPort) return mainFrontEnd.HandleAsync;
        HttpFrontEnd apiFrontEnd = CreateFrontEnd(apiPort, routeTable.ApiPortRoutes);
        return context => (IsAcceptedBy(apiPort, context.Connection) ? apiFrontEnd : mainFrontEnd).HandleAsync(context);

        HttpFrontEnd CreateFrontEnd(BindAddress listener, HttpRoute[] routes) => new(
            logger,
            access,
            HostFilter.Create(listener.Address, access.IsEnabled, options.HttpSecurity.AllowedHosts),
            options.Otlp is null ? routes : [.. routes.Select(RequestTracing.Wrap)]);

        static bool IsAcceptedBy(BindAddress listener, ConnectionInfo connection) =>
            listener.CollidesWith(new BindAddress(connection.LocalIpAddress!, connection.LocalPort));
    }

    private static void AddFrontEnds(IServiceCollection services, ServerOptions options, TimeProvider time)
    {
        services.AddSingleton<ShutdownSignal>();
        services.AddHostedService(provider => provider.GetRequiredService<ShutdownSignal>());
        services.AddSingleton<FileOpener>();
        services.AddSingleton(provider => new ServedGroupDirectory(
            provider.GetRequiredService<PinyonNode>(),
            provider.GetRequiredService<FileOpener>(),
            provider.GetRequiredService<ShutdownSignal>().Token));
        services.AddSingleton(options.CompatibilityApis);
        services.AddSingleton(provider => provider.GetRequiredService<PinyonNode>().Api.RequestMemory);
        services.AddSingleton(provider => provider.GetRequiredService<PinyonNode>().Api.ClientLoads);
        services.AddSingleton(provider => provider.GetRequiredService<PinyonNode>().Api.Health.Threads);
        services.AddSingleton(provider => new RequestBodyReader(
            (int)options.MaxBodyBytes, GetRequestBodyBudget(options), time, provider.GetService<MemoryBudget>()));
        services.AddSingleton(provider =>
            new BatchLimiter(options.Node.MemoryPlan.BatchBytes, time, provider.GetService<MemoryBudget>()));
        services.AddSingleton<ReportResponseLimiter>();
        services.AddSingleton<StreamingResponse>();
        services.AddSingleton(provider => new AbortedResponseReporter(
            provider.GetRequiredService<PinyonNode>().Self.Name,
            provider.GetRequiredService<IMeterFactory>(),
            provider.GetRequiredService<ILogger<AbortedResponseReporter>>()));
        services.AddSingleton<MemberList>();
        services.AddSingleton<NodeLeaver>();
        services.AddSingleton(provider => provider.GetRequiredService<PinyonNode>().Api.Reports);
        services.AddSingleton(provider => CreateCollectionConverter(provider, options));
        services.AddSingleton<IRestEndpoints, DataEndpoints>();
        services.AddSingleton<IRestEndpoints, ClusterEndpoints>();
        services.AddSingleton<OpenApiEndpoints>();
        services.AddSingleton(provider => new RestApi(
            [.. provider.GetServices<IRestEndpoints>(), provider.GetRequiredService<OpenApiEndpoints>()],
            provider.GetRequiredService<ServedGroupDirectory>())
        {
            HasOpenAccess = options.HasOpenAccess,
        });
        services.AddSingleton<AdminRoutes>();
        services.AddSingleton<HttpRouteTable>();
        if (options.Grpc is { } grpc) services.AddGrpcPort(grpc.ToEndPoint(), options.Node.MemoryPlan.GrpcCalls);
        if (options.HasRespPort)
        {
            services.AddSingleton<RespHost>().AddHostedService(provider => provider.GetRequiredService<RespHost>());
        }
        else
        {
            services.AddSingleton<RespProcedureHost>();
            services.AddHostedService(provider => provider.GetRequiredService<RespProcedureHost>());
        }

        if (!options.IsInteractive) return;
        services.AddSingleton(ShellTerminal.Open());
        services.AddSingleton<ShellInterpreter>();
        services.AddSingleton<NodeShell>();
    }

    private static CollectionConverter CreateCollectionConverter(IServiceProvider provider, ServerOptions options)
    {
        RespProcedure procedure = options.HasRespPort
            ? provider.GetRequiredService<RespHost>().Server.Features.GetRequired<RespProcedure>()
            : provider.GetRequiredService<RespProcedureHost>().Procedure;
        return new CollectionConverter(
            procedure.CollectionBudget,
            provider.GetRequiredService<BatchLimiter>(),
            provider.GetRequiredService<StreamingResponse>(),
            GroupStoreFactory.GetMaxCollectionBytes(options.Node.MemoryPlan.EntryBytes));
    }

    private static long GetRequestBodyBudget(ServerOptions options) =>
        Math.Max(options.MaxBodyBytes, options.Node.MemoryPlan.BodyBytes);

    private static void ConfigureServices(IServiceCollection services, ServerOptions options, TimeProvider time)
    {
        services.AddSingleton(options);
        services.AddSingleton(time);
        services.Configure<HostOptions>(host => host.ShutdownTimeout = options.DrainTimeout);
        services.AddSingleton<ServerGroups>();
        // Register LifetimeLog before the node, so that it logs the configuration warnings first. Hosted services start
        // in order of registration, and the node's startup can take seconds.
        services.AddHostedService<LifetimeLog>();
        AddNode(services, options, time);
        if (options.ExpectedMembers.Count > 0) services.AddHostedService<ExpectedMembersWaiter>();
        services.AddSingleton<WrongTokenReporter>();
        services.AddSingleton(provider => new TokenAuthenticator(
            options.HttpSecurity.TokensFile,
            provider.GetRequiredService<PinyonNode>().Api.Groups.Names,
            provider.GetRequiredService<ILogger<TokenAuthenticator>>(),
            time)
        {
            WrongTokens = provider.GetRequiredService<WrongTokenReporter>(),
            RefusesPublicClients = options.HttpSecurity.RefusesPublicClients,
            IgnoresForwardedHeaders = options.HttpSecurity.IgnoresForwardedHeaders,
        });
        if (options.HttpSecurity.Certificate is { } certificate)
        {
            services.AddSingleton(provider => new HttpsCertificateProvider(
                certificate, provider.GetRequiredService<ILogger<HttpsCertificateProvider>>(), time));
        }

        services.AddSingleton<ConfigurationReloader>();
        services.AddHostedService(provider => provider.GetRequiredService<ConfigurationReloader>());
        services.AddSingleton<ReloadMonitor>();
        AddFrontEnds(services, options, time);
        services.AddHostedService<HeapTrimmer>();
        services.AddHostedService<LoaderChecker>();
    }

    /// <summary>
    /// Registers the cache node with the options that were read at startup, and completes those options with the
    /// objects that the host owns: the loaders, and the membership provider for a members file.
    /// </summary>
    private static void AddNode(IServiceCollection services, ServerOptions options, TimeProvider time)
    {
        services.AddSingleton<IOptionsFactory<PinyonOptions>, NodeOptionsFactory>();
        if (options.UsesGrpcWithPeers) services.AddGrpcTunnel(options.Node.MemoryPlan, time);
        OptionsBuilder<PinyonOptions> node = services.AddPinyon(pinyon => pinyon.IsServer = true).Options;
        node.Configure<ServerGroups>((pinyon, groups) =>
        {
            pinyon.Groups.Clear();
            foreach (GroupOptions group in groups.All) pinyon.Groups.Add(group);
        });

        if (options.MembersFile is not { } file) return;
        Member[] initialMembers = [.. options.Node.Members];
        services.AddSingleton<IMembershipProvider>(provider => new FileMembership(
            file, [.. initialMembers], time, provider.GetRequiredService<ILogger<FileMembership>>()));
        node.Configure<IMembershipProvider>((pinyon, membership) =>
        {
            pinyon.Members.Clear();
            pinyon.Membership = membership;
        });
    }

    /// <summary>
    /// Returns the name that the node will have. If the peer port is 0, the name ends with the chosen port, so this
    /// method opens the port and registers it for the node.
    /// </summary>
    private static string ResolveNodeName(IServiceCollection services, PinyonOptions node)
    {
        if (node.PeerEndpoint is not { Port: 0 } endpoint) return node.Name;
        var port = FreePeerPort.Open(endpoint.Address, node);
        services.AddSingleton(port);
        return port.MakeUnique(node.Name);
    }

    private static void ConfigureLogging(ILoggingBuilder logging, ServerOptions options, string nodeName)
    {
        logging.SetMinimumLevel(options.LogLevel);
        logging.AddFilter("Microsoft", LogLevel.Warning);

        // Turn off ASP.NET Core's request logging completely. At Information it logs every request, and at any level
        // other than None it still creates an activity and a logging scope per request.
        logging.AddFilter("Microsoft.AspNetCore.Hosting.Diagnostics", LogLevel.None);
        AddConsole(logging, options.LogsJson);
        if (options.Otlp is { } otlp) OtlpExportService.Add(logging, otlp, nodeName);

        // Wrap every logger provider in a rate limiter, so that clients cannot flood the log.
        foreach (var provider in logging.Services.Where(each => each.ServiceType == typeof(ILoggerProvider)).ToList())
        {
            logging.Services.Remove(provider);
            logging.Services.AddSingleton<ILoggerProvider>(services => new RateLimitedLoggerProvider(
                (ILoggerProvider)(provider.ImplementationFactory?.Invoke(services)
                    ?? ActivatorUtilities.CreateInstance(services, provider.ImplementationType!)),
                services.GetRequiredService<TimeProvider>()));
        }
    }

    private static void AddConsole(ILoggingBuilder logging, bool isJson)
    {
        // By default, a full queue blocks the thread that logs, so a stalled log reader would stall requests.
        logging.Services.Configure<ConsoleLoggerOptions>(
            console => console.QueueFullMode = ConsoleLoggerQueueFullMode.DropWrite);
        if (isJson)
        {
            logging.AddJsonConsole(console =>
            {
                console.UseUtcTimestamp = true;
                console.TimestampFormat = "yyyy-MM-ddTHH:mm:ss.fffZ";
            });
            return;
        }

        logging.Services.AddSingleton<ConsoleFormatter, TextLogFormatter>();
        logging.AddConsole(console => console.FormatterName = TextLogFormatter.FormatName);
    }

    private static void ConfigureKestrel(KestrelServerOptions kestrel, ServerOptions options)
    {
        kestrel.AddServerHeader = false;
        kestrel.Limits.MaxRequestBodySize = null;
        kestrel.Limits.MinRequestBodyDataRate = null; // RequestBodyReader enforces its own minimum data rate.
        kestrel.Limits.MinResponseDataRate = null; // WriteTimeoutPipe and GrpcCall end the responses that stall.
        kestrel.Limits.MaxRequestLineSize = MaxRequestLine;
        kestrel.Limits.MaxRequestBufferSize = MaxRequestLine;
        kestrel.Limits.MaxResponseBufferSize = MaxResponseBuffer;
        kestrel.Limits.RequestHeadersTimeout = HeadersTimeout;
        kestrel.Limits.KeepAliveTimeout = IdleTimeout;
        kestrel.Listen(options.Http.ToEndPoint(), Configure);
        if (options.ApiPort is { } apiEndpoint) kestrel.Listen(apiEndpoint.ToEndPoint(), Configure);

        void Configure(ListenOptions listen)
        {
            // Allow only HTTP/1.1. With HTTP/2, one connection could have a hundred concurrent requests and bypass the
            // connection limit.
            listen.Protocols = HttpProtocols.Http1;
            listen.UseConnectionPermits();
            kestrel.ApplicationServices.GetService<HttpsCertificateProvider>()?.ConfigureEndpoint(listen);
            listen.UseHalfCloseSupport(); // Add this after TLS, because it has to wrap the decrypted stream.
            ClientUsageMeter.Use(listen, "http");
            IoThreadListenerFactory.UseIoThread(listen);
        }
    }
}
