using Microsoft.Extensions.Logging;
using Pinyon.FrontEnds;
using Pinyon.Resp.Cluster;
using Pinyon.Resp.Collections;
using Pinyon.Resp.Commands;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Execution;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.Monitoring;
using Pinyon.Resp.PubSub;
using Pinyon.Resp.Scripting;
using Pinyon.Resp.Tracking;
using Pinyon.Resp.Transactions;

namespace Pinyon.Resp;

/// <summary>Assembles a <see cref="RespServer"/> from the command families and the objects that they share.</summary>
internal static class RespServerFactory
{
    /// <summary>All supported commands. The families have the names that Redis gives its command groups.</summary>
    public static CommandTable Commands { get; } = new(
    [
        ("connection", ConnectionCommands.Rows),
        ("connection", DatabaseCommands.Rows),
        ("connection", TrackingCommands.Rows),
        ("pubsub", PubSubCommands.Rows),
        ("string", StringCommands.Rows),
        ("string", CounterCommands.Rows),
        ("hash", HashCommands.Rows),
        ("hash", FieldExpirationCommands.Rows),
        ("set", SetCommands.Rows),
        ("set", SetAlgebraCommands.Rows),
        ("generic", KeyCommands.Rows),
        ("generic", ExpirationCommands.Rows),
        ("generic", ScanCommands.Rows),
        ("generic", [WaitCommand.Row]),
        ("list", ListCommands.Rows),
        ("sorted-set", SortedSetCommands.Rows),
        ("sorted-set", SortedSetRangeCommands.Rows),
        ("sorted-set", SortedSetAlgebraCommands.Rows),
        ("server", FlushCommands.Rows),
        ("transactions", TransactionCommands.Rows),
        ("scripting", ScriptCommands.Rows),
        ("pinyon", PinyonCommands.Rows),
        ("connection", ClientCommands.Rows),
        ("generic", MemoryCommands.ObjectRows),
        ("server", ServerCommands.Rows),
        ("server", CommandTableCommands.Rows),
        ("server", ConfigCommands.Rows),
        ("server", MemoryCommands.Rows),
        ("server", LatencyCommands.Rows),
        ("cluster", ClusterCommands.Rows),
    ]);

    /// <summary>Creates the Redis front end of a node. Listeners pass it their connections.</summary>
    public static RespServer Create(PinyonNode node, RespOptions options, TimeProvider time, ILogger logger)
    {
        var server = new RespServer(node, options, time, logger, Commands, session => new CommandExecutor(session));
        server.Features.Set(RegisterProcedure(node));
        server.Features.Set(new ClientTracker(node));
        node.Api.Procedures.RegisterGroupProcedure(
            GroupCall.ProcedureName,
            (transaction, argument) => GroupCommandRunner.RunAsync(server, transaction, argument));

        // If this node has no procedure for scripts, other members run theirs themselves.
        if (options.RunsScripts) AddScripting(server);

        server.Features.Set(new CommandMonitor(Commands, time));
        server.Features.Set(new InfoCounters(server));

        RedisClusterDirectory addresses = node.Api.RedisCluster;
        node.Api.AddReportSource(addresses);
        server.Features.Set(new ClusterRedirector(addresses));
        return server;
    }

    /// <summary>Lets a node run the data commands that other members send for its keys.</summary>
    public static RespProcedure RegisterProcedure(PinyonNode node)
    {
        var budget = new MemoryBudget(node.Api.MemoryPlan.CollectionHeapBytes, parent: node.Api.RequestMemory);
        var expirer = new FieldExpirer(node, budget, new KeyspaceEventPublisher(node.Api.KeyEvents.Notifier));
        var procedure = new RespProcedure(Commands, node.Api.UnixClock, budget) { Observer = expirer };
        expirer.Start();
        procedure.Register(node.Api.Procedures);
        return procedure;
    }

    private static void AddScripting(RespServer server)
    {
        var cache = new ScriptCache(server.Options.MaxScriptBytes / 4);
        ScriptEngine engine = server.Features.Set(new ScriptEngine(server));
        ScriptProcedure procedure = server.Features.Set(new ScriptProcedure(engine, cache));
        server.Features.Set(new ScriptExchange(server, cache));
        server.Node.Api.Procedures.Register(ScriptProcedure.Name, procedure.Receive);
    }
}
