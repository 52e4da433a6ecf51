using Pinyon;
using Pinyon.Server;
using Pinyon.Server.Configuration;
using Pinyon.Server.Supervision;

OpenFileLimit.Raise();

// Set HOME to the root directory if it is unset, as for some service accounts. .NET looks for certificates in the home
// directory, and throws if there is none.
if (Environment.GetEnvironmentVariable("HOME") is null or "") Environment.SetEnvironmentVariable("HOME", "/");
ConfigurationResult configuration = ServerOptionsReader.Read(ConfigurationInput.FromProcess(args));
if (configuration.Text is { } text)
{
    Console.Error.Write(configuration.Note);
    Console.Out.Write(text);
    return ExitCodes.Ok;
}

if (configuration.Health is { } health)
{
    return await HealthProbe.CheckAsync(health, Console.Out) ? ExitCodes.Ok : ExitCodes.NotReady;
}

if (configuration.LocalCluster is { } plan)
{
    string? failure = await new LocalClusterRunner(plan, Console.Out).RunAsync();
    return failure is null ? ExitCodes.Ok : PrintStartupErrors([failure]);
}

if (configuration.Options is not { } options)
{
    return PrintStartupErrors(configuration.Errors);
}

string? noProxy = Environment.GetEnvironmentVariable("no_proxy") ?? Environment.GetEnvironmentVariable("NO_PROXY");
HttpClient.DefaultProxy = BypassingProxy.Create(HttpClient.DefaultProxy, noProxy);
if (options.IsCheckOnly)
{
    return await LoaderChecker.RunCheckCommandAsync(options, Console.Out, TimeProvider.System);
}

HeapLimit.Apply(options.Node.MemoryPlan);
HeapWatchdog.Start(options.Node.MemoryPlan);
if (options.Node.MemoryPlan.HasClientTls) NativeAllocator.ReturnLargeBlocks();
try
{
    await using WebApplication app = ServerHost.Build(options);
    StallHandler.Register(app.Services.GetRequiredService<PinyonNode>());
    using var systemd = SystemdNotifier.Start(app);
    NodeProcess.StopWithParent(app.Lifetime);
    return await ServerHost.RunAsync(app);
}
catch (MissingMembersException exception)
{
    Console.Error.WriteLine($"pinyon-server: {SafeText.Escape(exception.Message)}");
    return ExitCodes.NotReady;
}
catch (Exception exception) when (StartupErrors.GetMessages(exception).Count > 0)
{
    return PrintStartupErrors(StartupErrors.GetMessages(exception));
}

static int PrintStartupErrors(IEnumerable<string> errors)
{
    foreach (string error in errors)
    {
        Console.Error.WriteLine($"pinyon-server: {SafeText.EscapeLines(error)}");
    }

    Console.Error.WriteLine("pinyon-server: not started; --help-all lists the settings.");
    return ExitCodes.BadConfiguration;
}
