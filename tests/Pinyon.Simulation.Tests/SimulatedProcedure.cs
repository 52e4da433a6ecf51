using System.Text;
using Pinyon.Procedures;
using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>The procedure of the simulated clients' transactions, which applies one operation to each key.</summary>
internal static class SimulatedProcedure
{
    public const string Name = "simulation";

    private const string Missing = "-";

    /// <summary>Returns the argument that applies <paramref name="operation"/> to <paramref name="keys"/>.</summary>
    public static byte[] CreateArgument(Operation operation, string[] keys)
    {
        long? value = operation.Kind is OperationKind.Append ? operation.Argument : operation.Value;
        return Encoding.ASCII.GetBytes(string.Join(' ', [$"{operation.Kind}", $"{value}", .. keys]));
    }

    /// <summary>Returns the value that each key had before the transaction, or null if the key was missing.</summary>
    public static long?[] ParseResult(ReadOnlySpan<byte> result) => Array.ConvertAll(
        Encoding.ASCII.GetString(result).Split(' '), text => text is Missing ? (long?)null : long.Parse(text));

    public static ReadOnlyMemory<byte> Run(IProcedureView view, ReadOnlyMemory<byte> argument)
    {
        string[] words = Encoding.ASCII.GetString(argument.Span).Split(' ');
        var kind = Enum.Parse<OperationKind>(words[0]);
        byte[] value = Encoding.ASCII.GetBytes(words[1]);
        IEnumerable<string> previous = words[2..].Select(key => Apply(view, kind, Encoding.ASCII.GetBytes(key), value));
        return Encoding.ASCII.GetBytes(string.Join(' ', previous));
    }

    private static string Apply(IProcedureView view, OperationKind kind, byte[] key, byte[] value)
    {
        bool exists = view.TryRead(key, out _, out ReadOnlySpan<byte> old);
        string previous = exists ? Encoding.ASCII.GetString(old) : Missing;
        if (kind is OperationKind.Set or OperationKind.GetAndSet) view.Set(key, value, view.CreateAttributes());
        if (kind is OperationKind.Delete or OperationKind.GetAndRemove) view.Remove(key);
        if (kind is OperationKind.Append) view.WriteRange(key, old.Length, value);
        return previous;
    }
}
