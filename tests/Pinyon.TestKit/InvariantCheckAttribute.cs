using System.Collections.Concurrent;
using System.Reflection;
using Xunit.v3;

namespace Pinyon.TestKit;

/// <summary>
/// Fails the tests during which an <see cref="Invariant"/> is violated, on any thread and even if the exception is
/// caught. As an assembly fixture, it fails the run for a violation between tests, such as in a cleanup.
/// </summary>
[AttributeUsage(AttributeTargets.Assembly)]
public sealed class InvariantCheckAttribute : BeforeAfterTestAttribute, IDisposable
{
    private readonly ConcurrentDictionary<string, Exception?> _violationBeforeTest = [];

    public override void Before(MethodInfo methodUnderTest, IXunitTest test) =>
        _violationBeforeTest[test.UniqueID] = Invariant.LastViolation;

    public override void After(MethodInfo methodUnderTest, IXunitTest test)
    {
        _violationBeforeTest.TryRemove(test.UniqueID, out Exception? earlier);
        ThrowIfViolatedSince(earlier);
    }

    public void Dispose() => ThrowIfViolatedSince(earlier: null);

    private static void ThrowIfViolatedSince(Exception? earlier)
    {
        if (Invariant.LastViolation is not { } violation || violation == earlier) return;
        throw new InvalidOperationException("An invariant was violated in this process.", violation);
    }
}
