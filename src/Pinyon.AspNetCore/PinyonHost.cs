using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.Hosting;

namespace Pinyon.Advanced;

/// <summary>Runs one cluster member in a program that does not use the .NET generic host.</summary>
/// <remarks>
/// Configuration files and environment variables are not read unless you call <see cref="PinyonBuilder.Bind"/>. To
/// enable logging, call <c>AddLogging</c> on <see cref="PinyonBuilder.Services"/>.
/// </remarks>
/// <example>
/// <code>
/// await using PinyonHost host = await PinyonHost.StartAsync(pinyon => pinyon
///     .Configure(options => options.Name = "node1")
///     .UseStatic("node1=127.0.0.1:7946", "node2=127.0.0.1:7947")
///     .AddGroup("users"));
/// PinyonNode node = host.Node;
/// </code>
/// </example>
public sealed class PinyonHost : IAsyncDisposable
{
    private readonly ServiceProvider _services;
    private NodeHostedService? _nodeService;

    private PinyonHost(ServiceProvider services) => _services = services;

    /// <summary>The running node.</summary>
    public PinyonNode Node => _services.GetRequiredService<PinyonNode>();

    /// <summary>The services that were registered through <see cref="PinyonBuilder"/>, such as a HybridCache.</summary>
    public IServiceProvider Services => _services;

    /// <summary>Creates a node, opens its peer port, and joins the cluster.</summary>
    /// <param name="configure">Configures the node, with the same builder that <c>AddPinyon</c> returns.</param>
    /// <param name="cancellationToken">Cancels the start.</param>
    /// <returns>The host, which the caller must dispose.</returns>
    /// <exception cref="Microsoft.Extensions.Options.OptionsValidationException">The options are invalid.</exception>
    /// <exception cref="InvalidOperationException">The peer port cannot be opened.</exception>
    /// <exception cref="NameConflictException">Another member has the same name.</exception>
    public static async Task<PinyonHost> StartAsync(
        Action<PinyonBuilder> configure, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        ArgumentNullException.ThrowIfNull(configure);
        IServiceCollection services = new ServiceCollection();
        configure(services.AddPinyon());

        var host = new PinyonHost(services.BuildServiceProvider());
        try
        {
            NodeHostedService nodeService = host._services.GetRequiredService<NodeHostedService>();
            host._nodeService = nodeService;
            await nodeService.StartingAsync(cancellationToken);
            return host;
        }
        catch
        {
            await host.DisposeAsync();
            throw;
        }
    }

    /// <summary>Migrates the node's entries to the remaining members, leaves the cluster, and stops the node.</summary>
    public async ValueTask DisposeAsync()
    {
        CallerContext.LeaveInAsyncMethod();
        NodeHostedService? nodeService = Interlocked.Exchange(ref _nodeService, null);
        try
        {
            if (nodeService is null) return;
            await nodeService.LeaveAsync();
            await nodeService.StoppedAsync(CancellationToken.None);
        }
        finally
        {
            await _services.DisposeAsync();
        }
    }
}
