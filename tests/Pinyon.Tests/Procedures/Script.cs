using System.Globalization;
using System.Text;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Tests.Procedures;

/// <summary>
/// A procedure for tests that runs a script such as <c>set a 1; add b 2; get a</c>, and returns the results of the
/// steps, separated by spaces. The second word of each step is its key.
/// </summary>
internal static class Script
{
    public const string Name = "script";

    public static void Register(PinyonNode node) => node.Api.Procedures.Register(Name, Run);

    /// <summary>Routes a script to the owner of its keys, and returns the result, or else the status.</summary>
    public static async Task<string> RunAsync(
        this CacheGroup group, string script, ProcedureKind kind = ProcedureKind.Update)
    {
        ItemOutcome outcome = await group.Api.CallAsync(CreateCall(script, kind));
        return outcome.Error is { } error ? throw error : Describe(outcome.Result);
    }

    /// <summary>Runs a script synchronously, or returns null if it has to be routed.</summary>
    public static string? TryRun(this CacheGroup group, string script, ProcedureKind kind = ProcedureKind.Update)
    {
        using ProcedureContext transaction = group.Api.CreateProcedureContext(kind);
        foreach (CacheKey key in CreateCall(script).Keys) transaction.Declare(key.Bytes.Span);
        if (!transaction.TryBegin()) return null;
        transaction.Meter.Seal(); // Large values would otherwise need a worker.
        return Run(transaction, script);
    }

    public static ProcedureCall CreateCall(string script, ProcedureKind kind = ProcedureKind.Update) =>
        new(Name, kind, [.. Parse(script).Select(step => new CacheKey(step[1]))], Encoding.ASCII.GetBytes(script));

    public static string Describe(PeerResult result) =>
        result.Status is PeerStatus.Executed ? Encoding.ASCII.GetString(result.Value.Span) : $"{result.Status}";

    private static ReadOnlyMemory<byte> Run(IProcedureView view, ReadOnlyMemory<byte> argument) =>
        Encoding.ASCII.GetBytes(Run(view, Encoding.ASCII.GetString(argument.Span)));

    private static string Run(IProcedureView view, string script) =>
        string.Join(' ', Parse(script).Select(step => RunStep(view, step)));

    private static IEnumerable<string[]> Parse(string script) => script.Split("; ").Select(step => step.Split(' '));

    private static string RunStep(IProcedureView view, string[] step)
    {
        byte[] key = Encoding.ASCII.GetBytes(step[1]);
        return step[0] switch
        {
            "get" => Read(view, key) ?? "nil",
            "range" => Read(view, key, ToNumber(step[2]), (int)ToNumber(step[3])) ?? "nil",
            "set" => Set(view, key, step[2]),
            "fill" => Set(view, key, new string('x', (int)ToNumber(step[2]))),
            "hash" => $"{view.Set(key, "x"u8, view.CreateAttributes() with { Type = EntryType.Hash })}",
            "add" => Add(view, key, ToNumber(step[2])),
            "write" => $"{view.WriteRange(key, ToNumber(step[2]), Encoding.ASCII.GetBytes(step[3]))}",
            "patch" => Patch(view, key, (int)ToNumber(step[2]), step[3..]),
            "expire" => $"{view.SetExpiration(key, view.Now + ToNumber(step[2]), timeToIdle: 0)}",
            "remove" => $"{view.Remove(key)}",
            "stamp" => $"{view.GetChangeStamp(key)}",
            "undeclared" => Set(view, [.. key, (byte)'?'], "1"),
            _ => throw new InvalidOperationException($"Unknown step {step[0]}."),
        };
    }

    private static string? Read(IProcedureView view, byte[] key, long offset = 0, int length = int.MaxValue) =>
        view.TryRead(key, out _, out ReadOnlySpan<byte> value, offset, length) ? Encoding.ASCII.GetString(value) : null;

    private static string Set(IProcedureView view, byte[] key, string value) =>
        $"{view.Set(key, Encoding.ASCII.GetBytes(value), view.CreateAttributes())}";

    // Each range is an offset followed by a text.
    private static string Patch(IProcedureView view, byte[] key, int length, string[] ranges)
    {
        var patch = new ValuePatch();
        patch.Reset(length);
        foreach (string[] range in ranges.Chunk(2))
        {
            patch.Add((int)ToNumber(range[0]), Encoding.ASCII.GetBytes(range[1]));
        }

        view.TryPeek(key, out EntryMetadata entry);
        return $"{view.Patch(key, entry.Version, patch)}";
    }

    private static string Add(IProcedureView view, byte[] key, long amount)
    {
        string sum = (ToNumber(Read(view, key) ?? "0") + amount).ToString(CultureInfo.InvariantCulture);
        Set(view, key, sum);
        return sum;
    }

    private static long ToNumber(string text) => long.Parse(text, CultureInfo.InvariantCulture);
}
