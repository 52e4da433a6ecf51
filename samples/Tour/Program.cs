using System.Runtime.InteropServices;
using Tour;

using var stop = new CancellationTokenSource();
using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);
using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
var screen = new Screen(stop.Token);
try
{
    await using var origin = new SlowOrigin();
    await origin.StartAsync(stop.Token);
    using var cluster = new Cluster(screen, origin.Address, stop.Token);
    await new Steps(screen, cluster, origin.Address).RunAsync();
    await screen.FinishAsync();
    return 0;
}
catch (Exception) when (stop.IsCancellationRequested)
{
    Console.WriteLine("\nThe tour was interrupted, and has stopped its nodes.");
    return 130;
}
catch (Exception error)
{
    Console.Error.WriteLine($"\nThe tour failed: {error.Message}");
    return 1;
}

void Stop(PosixSignalContext signal)
{
    signal.Cancel = true;
    stop.Cancel();
}
