using System.Diagnostics.CodeAnalysis;
using System.Text;
using Pinyon.Configuration;

namespace Pinyon.Server;

/// <summary>
/// Ends the server when its managed heap stays full. Such a node answers pings between collections but fails most
/// requests, whereas the other members take over from a node that has exited, and its supervisor restarts it.
/// </summary>
/// <param name="isFull">Tests the heap.</param>
/// <param name="exit">Ends the process.</param>
internal sealed class HeapWatchdog(Func<bool> isFull, Action exit)
{
    /// <summary>The number of consecutive checks that must find the heap full. A burst ends sooner.</summary>
    public const int MaxFullChecks = 10;

    /// <summary>The size of the array that a heap must be able to supply: the largest frame between members.</summary>
    private const int ProbeBytes = 1 << 20;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private int _fullChecks;

    /// <summary>Watches this process's heap, and reports a failed allocation that nothing has handled.</summary>
    public static void Start(MemoryPlan plan)
    {
        // Prepare everything now, because nothing can be allocated later.
        long limitBytes = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;
        Stream error = Console.OpenStandardError();
        byte[] message = Encoding.UTF8.GetBytes(
            $"pinyon-server: stopped, because its heap of {Quantity.FormatSize(limitBytes)} is full. Raise the memory "
            + $"limit of {Quantity.FormatSize(plan.LimitBytes)}, or lower --memory, --max-connections or --max-body."
            + Environment.NewLine);

        AppDomain.CurrentDomain.UnhandledException += (_, unhandled) =>
        {
            if (unhandled.ExceptionObject is OutOfMemoryException) Exit();
        };

        // Timers and the thread pool allocate, so the checks need a thread of their own.
        var watchdog = new HeapWatchdog(() => IsFull(limitBytes), Exit);
        new Thread(watchdog.Run) { Name = "pinyon heap", IsBackground = true }.UnsafeStart();

        void Exit()
        {
            error.Write(message);
            Environment.Exit(ExitCodes.HeapFull);
        }
    }

    /// <summary>Tests the heap once, and exits if it has been full for <see cref="MaxFullChecks"/>.</summary>
    public void Check()
    {
        _fullChecks = isFull() ? _fullChecks + 1 : 0;
        if (_fullChecks == MaxFullChecks) exit();
    }

    private static bool IsFull(long limitBytes)
    {
        if (GC.GetTotalMemory(forceFullCollection: false) < limitBytes / 2) return false;
        try
        {
            GC.KeepAlive(ByteArrays.Allocate(ProbeBytes));
            return false;
        }
        catch (OutOfMemoryException)
        {
            return true;
        }
    }

    [SuppressMessage("ApiDesign", "RS0030", Justification = "A timer cannot run while the heap is full.")]
    private void Run()
    {
        while (true)
        {
            Thread.Sleep(Interval);
            Check();
        }
    }
}
