using System.Runtime.InteropServices;

namespace Pinyon.TestKit.Histories;

/// <summary>A consistency rule that a history must satisfy.</summary>
/// <param name="IsRegister">
/// If true, each key must be a linearizable register (<see cref="RegisterSearch"/>). If false, no get may return a
/// value older than the last acknowledged write (<see cref="StaleRule"/>).
/// </param>
/// <param name="MayLose">Whether entries may be evicted or expire, so that a get may miss at any time.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Consistency(bool IsRegister, bool MayLose)
{
    public static Consistency Register => new(IsRegister: true, MayLose: false);

    public static Consistency LossyRegister => new(IsRegister: true, MayLose: true);

    public static Consistency NeverStale => new(IsRegister: false, MayLose: false);

    /// <summary>
    /// The read-your-writes guarantee of a cache: entries may be lost, but older values must not reappear.
    /// </summary>
    public static Consistency LossyNeverStale => new(IsRegister: false, MayLose: true);

    /// <summary>Whether the operations of one key satisfy the rule.</summary>
    public bool Allows(IReadOnlyList<Operation> operations) => IsRegister
        ? new RegisterSearch(operations, MayLose).FindsAnOrder()
        : new StaleRule(operations, MayLose).Holds();

    public override string ToString() =>
        (IsRegister ? "a linearizable register" : "free of stale values") + (MayLose ? ", lost entries aside" : "");
}
