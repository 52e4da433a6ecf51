using System.CommandLine;
using System.Net;
using Pinyon.Load.Options;

namespace Pinyon.Load.Hostile;

/// <summary>The <c>hostile</c> command, which opens abusive connections to test how a node copes with them.</summary>
internal static class HostileCommand
{
    public static Command Create()
    {
        var kind = new Argument<string>("kind")
        {
            Description = string.Join("; ", HostileKind.All.Select(each => $"{each.Name}: {each.Description}")),
        };
        kind.AcceptOnlyFromAmong([.. HostileKind.All.Select(each => each.Name)]);
        IEnumerable<string> httpKinds =
            HostileKind.All.Where(each => each.Port is HostilePort.Http).Select(each => each.Name);
        var address = new Argument<string>("address")
        {
            Description = "The node's peer port; its Redis port for the kinds redis-*; or its HTTP port for: "
                + string.Join(", ", httpKinds),
            HelpName = "IP:PORT",
        };
        var connections = new Option<int>("--connections")
        {
            Description = "Connections to open, 1,000 a second",
            HelpName = "N",
            DefaultValueFactory = _ => 5_000,
            CustomParser = ValueReaders.WholeNumber(1, 60_000),
        };
        var seconds = new Option<double>("--seconds")
        {
            Description = "How long to hold the connections, counted from the first one",
            HelpName = "N",
            DefaultValueFactory = _ => 15,
            CustomParser = ValueReaders.Number(0.1, 86_400),
        };
        var command = new Command("hostile", "Opens abusive connections. Use it only against your own nodes.")
        {
            kind, address, connections, seconds,
        };
        command.SetAction((parsed, cancellationToken) => RunAsync(
            HostileKind.All.Single(each => each.Name == parsed.GetValue(kind)),
            IPEndPoint.Parse(parsed.GetValue(address)!),
            parsed.GetValue(connections),
            TimeSpan.FromSeconds(parsed.GetValue(seconds)),
            cancellationToken));
        return command;
    }

    private static async Task<int> RunAsync(
        HostileKind kind, IPEndPoint address, int connections, TimeSpan duration, CancellationToken cancellationToken)
    {
        const int PerSecond = 1_000;
        var over = Task.Delay(duration, TimeProvider.System, cancellationToken);
        using var clients = new HostileClients();
        await clients.OpenAsync(kind, address, connections, PerSecond, cancellationToken);
        Console.WriteLine($"{clients.Opened} connections are open");
        await over;
        return 0;
    }
}
