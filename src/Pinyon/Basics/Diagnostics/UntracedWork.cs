using System.Diagnostics;

namespace Pinyon.Diagnostics;

/// <summary>Marks periodic background work, whose requests and queries would each become a trace.</summary>
/// <remarks>The mark is an activity that is not sampled, so the usual samplers also drop all of its children.</remarks>
internal static class UntracedWork
{
    private const string Name = "Pinyon.Background";

    /// <summary>Whether the current activity is part of such work.</summary>
    public static bool IsCurrent => Contains(Activity.Current);

    /// <summary>Marks the rest of the calling method, which must be an async method.</summary>
    public static void Begin()
    {
        Activity.Current = null;
        new Activity(Name) { IsAllDataRequested = false }.Start();
    }

    /// <summary>Returns whether an activity is part of such work.</summary>
    public static bool Contains(Activity? activity)
    {
        while (activity?.Parent is { } parent) activity = parent;
        return activity?.OperationName is Name;
    }
}
