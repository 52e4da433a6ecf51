using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;

namespace Pinyon.Store.Checks;

/// <summary>Checks conditions that only a bug can violate. The checks are part of every build.</summary>
internal static class Invariant
{
    /// <summary>The start of the message of every violation.</summary>
    public const string MessagePrefix = "Please report this bug in Pinyon. Violated: ";

    private static Exception? _lastViolation;

    /// <summary>The latest violation in this process. Tests read it, because a node survives the exception.</summary>
    public static Exception? LastViolation => Volatile.Read(ref _lastViolation);

    /// <summary>Fails the current request or background task unless <paramref name="condition"/> holds.</summary>
    /// <remarks>The exception ends the process within a write to the store, and in a thread's main loop.</remarks>
    /// <exception cref="UnreachableException">The condition does not hold.</exception>
    public static void Assert([DoesNotReturnIf(false)] bool condition, string invariant)
    {
        if (!condition) throw RecordViolation(invariant);
    }

    // The first violation is also printed, because the code that catches the exception may not log it.
    private static UnreachableException RecordViolation(string invariant)
    {
        var violation = new UnreachableException(MessagePrefix + invariant);
        bool isFirst = Interlocked.Exchange(ref _lastViolation, violation) is null;
        if (isFirst) Console.Error.WriteLine($"{violation.Message}\n{Environment.StackTrace}");
        return violation;
    }
}
