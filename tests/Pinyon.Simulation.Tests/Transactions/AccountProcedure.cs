using System.Text;
using Pinyon.Messages;
using Pinyon.Procedures;

namespace Pinyon.Simulation.Tests.Transactions;

/// <summary>The procedure that reads or writes an account, whose value lists the numbers of its transfers.</summary>
internal static class AccountProcedure
{
    private const string Name = "account";

    public static void Register(PinyonNode node, SimulatedWorkers workers)
    {
        node.Api.Workers.Scheduler = workers;
        node.Api.Procedures.Register(Name, (view, argument) => Run(view, argument, workers));
    }

    public static ProcedureCall Read(string account) => CreateCall(ProcedureKind.ReadOnly, "read", account, []);

    public static ProcedureCall Append(string account, int entry) =>
        CreateCall(ProcedureKind.Update, "append", account, [entry]);

    public static ProcedureCall Replace(string account, int[] entries) =>
        CreateCall(ProcedureKind.Update, "replace", account, entries);

    /// <summary>Makes a call exceed its work budget, so that it runs on a worker.</summary>
    public static ProcedureCall Slowly(this ProcedureCall call) =>
        call with { Argument = (byte[])[.. "slowly "u8, .. call.Argument.Span] };

    /// <summary>Parses an account's value, or the result of a call, which is the value before the call.</summary>
    public static int[] ParseEntries(ReadOnlyMemory<byte> value) => Array.ConvertAll(
        Encoding.ASCII.GetString(value.Span).Split(' ', StringSplitOptions.RemoveEmptyEntries), int.Parse);

    private static byte[] Run(IProcedureView view, ReadOnlyMemory<byte> argument, SimulatedWorkers workers)
    {
        if (argument.Span.StartsWith("slowly"u8)) workers.Occupy(view.Meter, argument);

        string[] parts = Encoding.ASCII.GetString(argument.Span).Split(':');
        string action = parts[0];
        byte[] key = Encoding.ASCII.GetBytes(parts[1]);
        byte[] entries = Encoding.ASCII.GetBytes(parts[2]);

        view.TryRead(key, out _, out ReadOnlySpan<byte> value);
        byte[] before = value.ToArray();
        if (action.EndsWith("append", StringComparison.Ordinal)) view.WriteRange(key, before.Length, entries);
        if (action.EndsWith("replace", StringComparison.Ordinal)) view.Set(key, entries, view.CreateAttributes());
        return before;
    }

    private static ProcedureCall CreateCall(ProcedureKind kind, string action, string account, int[] entries)
    {
        string argument = $"{action}:{account}:{string.Concat(entries.Select(entry => $"{entry} "))}";
        return new ProcedureCall(Name, kind, [new CacheKey(account)], Encoding.ASCII.GetBytes(argument));
    }
}
