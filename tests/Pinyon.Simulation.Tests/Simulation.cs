using Pinyon.Simulation.Tests.Transactions;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>One run of a scenario with one seed.</summary>
internal static class Simulation
{
    private static readonly TimeSpan Limit = TimeSpan.FromHours(2);

    /// <summary>Runs all clients to their end and checks their history against the scenario's rules.</summary>
    /// <returns>The history of all keys.</returns>
    /// <exception cref="SimulationException">A rule is broken, or an operation failed that must not.</exception>
    public static IReadOnlyList<Operation> Run(Scenario scenario, int seed) => Execute(scenario, seed).History;

    /// <inheritdoc cref="Run"/>
    /// <returns>The history, the events and the duration of the run.</returns>
    public static SimulationResult Execute(Scenario scenario, int seed)
    {
        var time = new ManualTimeProvider();
        var history = new HistoryRecorder(time);
        var events = new EventLog(time);
        try
        {
            VirtualTimeContext.Run(time, Limit, () => ExecuteAsync(scenario, time, seed, history, events));
            history.Check(scenario.Consistency);
            history.Visit(scenario.Rule);
            if (scenario.HasPipelines) Twins.Check(history, scenario.Consistency);
        }
        catch (Exception fault)
        {
            if (MessageText.IsWanted) history.Visit(MessageText.PrintHistory);
            throw new SimulationException(scenario, seed, events, fault);
        }

        return new SimulationResult([.. history.Operations], events, time.Elapsed);
    }

    private static async Task ExecuteAsync(
        Scenario scenario, ManualTimeProvider time, int seed, HistoryRecorder history, EventLog events)
    {
        // With odd seeds, even single operations travel in shared frames, as on a busy node.
        ((VirtualTimeContext)SynchronizationContext.Current!).HasTurns = int.IsOddInteger(seed);
        await using var world = new World(scenario, time, seed, history, events);
        await world.BeginAsync();
        for (int round = 0; round < scenario.Rounds; round++)
        {
            string[] keys = [.. world.Keys.Skip(round * scenario.Keys / 2).Take(scenario.Keys)];
            IEnumerable<Task> clients = Enumerable.Range(1, scenario.Clients)
                .Select(i => new SimulatedClient($"client {i}", world, history, keys).RunAsync(scenario));
            Bank? bank = scenario.Tellers > 0 ? new Bank(world, round, time) : null;
            Task banking = bank?.RunAsync() ?? Task.CompletedTask;
            await Task.WhenAll([banking, .. clients, .. scenario.Faults.Select(fault => fault(world))]);
            await world.Windows.WhenClosedAsync();
            if (bank is not null) await bank.CheckAsync();
            if (scenario.Faults.Count > 0) await ReadEverywhereAsync(world, history, keys);
            await world.Bystanders.CountMissesAsync();
        }

        await scenario.Settled(world, world.Keys);
        if (Invariant.LastViolation is { } bug) throw new RuleException("An invariant is violated.", bug);
        world.CheckRequests();
        world.Bystanders.Check();
        world.Visit(scenario.Ended);
    }

    /// <summary>Reads keys through every node. After the members have converged, no exception applies.</summary>
    private static Task ReadEverywhereAsync(World world, HistoryRecorder history, string[] keys) =>
        Task.WhenAll(world.Callers.Select(node =>
        {
            var client = new SimulatedClient("checker", world, history, keys);
            return world.Scenario.Factories is null
                ? client.ReadAllAsync(node)
                : new HybridRequest(client, world, history, node, keys[0]).SendAsync(isGet: true);
        }));
}
