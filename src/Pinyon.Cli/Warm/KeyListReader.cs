using System.Text;
using System.Text.RegularExpressions;
using Pinyon.Primitives;

namespace Pinyon.Cli.Warm;

/// <summary>Reads a list with one key per line, as an editor, a spreadsheet or <c>pinyon scan</c> writes it.</summary>
/// <remarks>
/// White space around a key, empty lines and comments that begin with "# " are ignored. A key may be in double quotes,
/// as in CSV, and <c>\xNN</c> stands for a byte.
/// </remarks>
internal static partial class KeyListReader
{
    /// <summary>Returns the keys in their order.</summary>
    /// <param name="name">Names the list in an error message.</param>
    /// <param name="input">The list.</param>
    /// <exception cref="CommandException">A line is not a key.</exception>
    public static List<byte[]> Read(string name, Stream input)
    {
        using StreamReader reader = TextDecoder.CreateReader(input);
        List<byte[]> keys = [];
        for (int number = 1; reader.ReadLine() is { } line; number++)
        {
            // Each of several concatenated files can begin with a byte order mark.
            string text = line.TrimStart('\uFEFF').Trim();
            if (text is "#" or ['#', ' ', ..]) continue;
            if (!TextDecoder.IsValid(text)) throw Invalid(number, TextDecoder.InvalidText, "Save the list as UTF-8.");
            if (text.Contains('\t', StringComparison.Ordinal))
            {
                throw Invalid(number, "has several columns", @"Keep only the keys, and write a tab in a key as \x09.");
            }

            byte[] key = Unescape(Unquote(text));
            if (key.Length > ushort.MaxValue) throw Invalid(number, "is too long", "Put each key on its own line.");
            if (key.Length > 0) keys.Add(key);
        }

        return keys;

        CommandException Invalid(int number, string problem, string hint) =>
            new(ExitCode.Usage, $"Line {number} of {name} {problem}. Nothing was loaded.", hint);
    }

    private static string Unquote(string text) => Quoted().IsMatch(text)
        ? text[1..^1].Replace("\"\"", "\"", StringComparison.Ordinal)
        : text;

    // The split alternates between ordinary text and the digits of an escape.
    private static byte[] Unescape(string text) =>
    [
        .. Escape().Split(text)
            .SelectMany((part, index) => index % 2 == 0 ? Encoding.UTF8.GetBytes(part) : Convert.FromHexString(part)),
    ];

    [GeneratedRegex("^\"(?:[^\"]|\"\")*\"$", RegexOptions.None, 10_000)]
    private static partial Regex Quoted();

    [GeneratedRegex(@"\\x(?<digits>[0-9A-Fa-f]{2})", RegexOptions.None, 10_000)]
    private static partial Regex Escape();
}
