using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;

namespace Pinyon.Primitives;

/// <summary>Checks conditions that only a bug can violate. The checks are part of every build.</summary>
internal static class Invariant
{
    /// <summary>The first violation in this process. Tests read it, because a node survives the exception.</summary>
    public static Exception? FirstViolation { get; private set; }

    /// <summary>Fails the current request or background task unless <paramref name="condition"/> holds.</summary>
    /// <exception cref="UnreachableException">The condition does not hold.</exception>
    public static void Assert([DoesNotReturnIf(false)] bool condition, string invariant)
    {
        if (!condition) Fail(invariant);
    }

    [DoesNotReturn]
    private static void Fail(string invariant)
    {
        var violation = new UnreachableException($"Please report this bug in Pinyon. Violated: {invariant}");
        FirstViolation ??= violation;
        throw violation;
    }
}
