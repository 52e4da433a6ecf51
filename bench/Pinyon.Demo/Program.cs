using System.Runtime.InteropServices;
using Pinyon.Demo;

if (Console.IsInputRedirected || Console.IsOutputRedirected)
{
    Console.Error.WriteLine("The demo needs a terminal. ./run.sh starts three nodes without one.");
    return 2;
}

using var stop = new CancellationTokenSource();
using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);
using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
await using var origin = new DemoOrigin();
using var cluster = new DemoCluster(await origin.StartAsync());
using var load = new DemoLoad(DemoCluster.AddressOf(1), DemoCluster.AddressOf(2));
var screen = new DemoScreen(cluster, load, origin);
try
{
    Console.WriteLine("Starting three nodes …");
    await cluster.StartAsync(stop.Token);
    await load.WarmUpAsync(stop.Token);
    Task[] parts = [load.RunAsync(stop.Token), screen.RunAsync(stop.Token), screen.PlayAsync(stop.Token)];
    await Task.WhenAny(parts);
    await stop.CancelAsync();
    await Task.WhenAll(parts);
}
catch (OperationCanceledException) when (stop.IsCancellationRequested)
{
    Console.WriteLine(screen.Summary);
}
catch (InvalidOperationException fault)
{
    Console.Error.WriteLine(fault.Message);
    return 2;
}

return 0;

void Stop(PosixSignalContext signal)
{
    signal.Cancel = true;
    stop.Cancel();
}
