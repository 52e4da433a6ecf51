using Xunit.v3;

namespace Pinyon.TestKit.Isolation;

/// <summary>Reads the counters of allocated bytes, and fails a test that is not in <c>RunsAlone</c>.</summary>
/// <remarks>
/// Other tests change even one thread's count: they empty shared pools and caches, and attach telemetry listeners.
/// </remarks>
internal static class Allocations
{
    public static long OnThisThread()
    {
        ShouldRunAlone();
        return GC.GetAllocatedBytesForCurrentThread();
    }

    public static long InThisProcess()
    {
        ShouldRunAlone();
        return GC.GetTotalAllocatedBytes(precise: true);
    }

    private static void ShouldRunAlone()
    {
        if (TestContext.Current.TestCollection is IXunitTestCollection { DisableParallelization: true }) return;
        Assert.Fail("A test that counts allocations needs [Collection(typeof(RunsAlone))] on its class.");
    }
}
