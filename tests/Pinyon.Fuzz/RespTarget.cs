using System.Text;
using Pinyon.Resp;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Fuzz;

/// <summary>Checks that <see cref="CommandParser"/> finds the same commands wherever its input is split.</summary>
/// <remarks><code>input = limits:u8 splitSeed:u8 receivedByte*</code></remarks>
internal sealed class RespTarget : IFuzzTarget
{
    private const int MaxPieceLength = 16;

    private readonly CommandLimits[] _limits = [CommandLimits.None, CommandLimits.Unauthenticated, new(40, 200)];
    private readonly RespOptions _options = new();

    public string[] Assemblies => ["Pinyon.Resp"];

    public IEnumerable<byte[]> CreateSeeds()
    {
        string[] seeds =
        [
            "*2\r\n$3\r\nGET\r\n$1\r\nk\r\n*0\r\n*-1\r\n*1\r\n$4\r\nPING\r\n",
            $"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$100\r\n{new string('v', 100)}\r\n",
            $"*35\r\n$3\r\nDEL\r\n{string.Concat(Enumerable.Repeat("$1\r\nk\r\n", 34))}",
            "SET \"a\\x41\\n\" 'b\\'c' GET\r\n\r\nCLIENT ID\nZUNIONSTORE t 2 a b\nLMPOP 1 a LEFT\nMSET a 1 b 2\n",
            $"DEL {string.Join(' ', new int[CommandParser.MaxInlineArguments - 1])}\n",
        ];
        return seeds.Select(seed => Encoding.ASCII.GetBytes($"\0\0{seed}"));
    }

    public void Run(byte[] input)
    {
        if (input is not [var limits, var splitSeed, .. var bytes]) return;
        var random = new Random(splitSeed);

        List<string> whole = Parse(bytes, _limits[limits % _limits.Length], () => bytes.Length);
        List<string> split = Parse(bytes, _limits[limits % _limits.Length], () => 1 + random.Next(MaxPieceLength));

        Check.That(whole.SequenceEqual(split, StringComparer.Ordinal));
    }

    // Returns each command in hexadecimal, followed by the status with which the input ends.
    private List<string> Parse(byte[] bytes, CommandLimits limits, Func<int> getPieceLength)
    {
        var parser = new CommandParser { Limits = limits };
        List<string> commands = [];
        for (int start = 0, end = 0; ;)
        {
            ReadOnlySpan<byte> received = bytes.AsSpan(start..end);
            ParseStatus status = parser.Parse(received, out CommandArguments arguments, out int consumed);
            Check.That(parser.ExpectedBytes <= limits.MaxBytes);
            if (status is ParseStatus.Complete)
            {
                Check.That(consumed > 0 && arguments.Count <= limits.MaxArguments);
                if (arguments.Count > 0) CheckCommand(arguments);
                commands.Add(Convert.ToHexString(arguments.Encoded));
                start += consumed;
            }
            else if (status is ParseStatus.Invalid || end == bytes.Length)
            {
                return [.. commands, $"{status}"];
            }
            else
            {
                parser.Trim();
                end = Math.Min(end + getPieceLength(), bytes.Length);
            }
        }
    }

    // Checks that the arguments are those of the encoded command, and looks up the command and its keys.
    private void CheckCommand(CommandArguments arguments)
    {
        using var encoded = new RespWriter();
        encoded.WriteArrayHeader(arguments.Count);
        for (int i = 0; i < arguments.Count; i++) encoded.WriteBulkString(arguments[i]);
        Check.That(encoded.WrittenSpan.SequenceEqual(arguments.Encoded));

        if (RespServerFactory.Commands.Resolve(arguments, out _) is not DataCommand command) return;
        if (command.FindKeyError(arguments, _options) is null) command.GetKeys(arguments);
    }
}
