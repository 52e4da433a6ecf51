using Pinyon.Resp;
using Pinyon.Resp.Keyspaces;
using Pinyon.Server.Configuration;

namespace Pinyon.Server.Resp;

/// <summary>
/// Lets a server without a Redis port run the Redis commands that other members send for its keys. The procedure is
/// registered when the host creates its services, which is before the node joins the cluster.
/// </summary>
internal sealed class RespProcedureHost : IHostedService
{
    public RespProcedureHost(PinyonNode node, ServerOptions options)
    {
        Procedure = RespServerFactory.RegisterProcedure(node);
        if (options.KeyspaceEvents is { } classes) node.Api.KeyEvents.Notifier.SetDefault(classes);
    }

    public RespProcedure Procedure { get; }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
