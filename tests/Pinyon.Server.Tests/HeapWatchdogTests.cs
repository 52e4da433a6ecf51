namespace Pinyon.Server.Tests;

public sealed class HeapWatchdogTests
{
    [Fact]
    public void A_server_exits_only_if_its_heap_stays_full()
    {
        bool isFull = true;
        int exits = 0;
        var watchdog = new HeapWatchdog(() => isFull, () => exits++);

        for (int i = 1; i <= 3 * HeapWatchdog.MaxFullChecks; i++)
        {
            isFull = i % HeapWatchdog.MaxFullChecks != 0;
            watchdog.Check();
        }

        exits.ShouldBe(0);
        isFull = true;
        for (int i = 0; i < HeapWatchdog.MaxFullChecks; i++) watchdog.Check();
        exits.ShouldBe(1);
    }
}
