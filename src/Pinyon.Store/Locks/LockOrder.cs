using System.Diagnostics.CodeAnalysis;

namespace Pinyon.Store.Locks;

/// <summary>
/// Checks in the tests that every thread takes its locks in the order of <see cref="LockRank"/>. A wrong order fails
/// as soon as one thread uses it, so the single-threaded simulation finds deadlocks too.
/// </summary>
internal static class LockOrder
{
    private const string SwitchName = "Pinyon.Store.CheckLockOrder";

    /// <summary>
    /// The locks that this thread has taken, each with the latest rank up to it. Released locks are removed by the
    /// next check, so that releasing a lock needs no code.
    /// </summary>
    [ThreadStatic]
    private static List<(Lock Lock, LockRank LatestRank)>? _taken;

    /// <summary>Whether the runtime configuration turns the checks on. Compilers treat it as a constant.</summary>
    [FeatureSwitchDefinition(SwitchName)]
    public static bool IsChecked { get; } = AppContext.TryGetSwitch(SwitchName, out bool isChecked) && isChecked;

    /// <summary>Asserts that this thread holds no lock, before it starts I/O or runs unknown code.</summary>
    public static void AssertNoneHeld()
    {
        if (!IsChecked) return;
        bool isAllowed = FindLatestHeldRank() is null or LockRank.OpenFrames;
        Invariant.Assert(isAllowed, "No I/O, logger or other caller's code runs under a lock.");
    }

    /// <summary>Records that this thread is about to take a lock, and checks the order if it may wait.</summary>
    public static void OnEntering(Lock next, LockRank rank, bool mayWait)
    {
        if (next.IsHeldByCurrentThread) return;
        LockRank? held = FindLatestHeldRank();
        bool isInOrder = held is null || held < rank || (held, rank) is (LockRank.Key, LockRank.Key);
        if (mayWait && !isInOrder) Invariant.Assert(false, $"No lock of the rank {rank} is taken under one of {held}.");
        (_taken ??= new(capacity: 128)).Add((next, held > rank ? held.Value : rank));
    }

    private static LockRank? FindLatestHeldRank()
    {
        if (_taken is not { } taken) return null;
        while (taken.Count > 0 && !taken[^1].Lock.IsHeldByCurrentThread) taken.RemoveAt(taken.Count - 1);
        return taken.Count > 0 ? taken[^1].LatestRank : null;
    }
}
