using System.Runtime.InteropServices;

namespace Pinyon.KeyEvents;

/// <summary>The keyspace notifications that Redis's setting <c>notify-keyspace-events</c> turns on.</summary>
/// <param name="Bits">One bit for each letter of the setting. The bits are part of the wire format.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct KeyspaceEventClasses(ushort Bits)
{
    /// <summary>Redis's explanation of an invalid setting.</summary>
    public const string InvalidText = "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.";

    /// <summary>The letter that publishes each event on a channel that is named after the key.</summary>
    public const char KeyspaceChannel = 'K';

    /// <summary>The letter that publishes each key on a channel that is named after the event.</summary>
    public const char KeyEventChannel = 'E';

    public const char Generic = 'g';
    public const char Strings = '$';
    public const char Expired = 'x';
    public const char Evicted = 'e';
    public const char NewKey = 'n';

    /// <summary>The letters in the order of their bits, which is also the order in which Redis lists them.</summary>
    private const string Letters = LettersOfAll + "nKEm";

    /// <summary>The letters for which <see cref="All"/> stands.</summary>
    private const string LettersOfAll = "g$lshzxetd";

    private const char All = 'A';

    /// <summary>Whether any notification can be published, which needs a channel and a class of events.</summary>
    public bool IsEnabled => (Has(KeyspaceChannel) || Has(KeyEventChannel)) && ((Bits & AllBits) != 0 || Has(NewKey));

    private static int AllBits => (1 << LettersOfAll.Length) - 1;

    public static bool TryParse(string text, out KeyspaceEventClasses classes)
    {
        classes = default;
        int bits = 0;
        foreach (char letter in text)
        {
            int bitsOfLetter = letter == All ? AllBits : GetBit(letter);
            if (bitsOfLetter == 0) return false;
            bits |= bitsOfLetter;
        }

        classes = new KeyspaceEventClasses((ushort)bits);
        return true;
    }

    public bool Has(char letter) => (Bits & GetBit(letter)) != 0;

    /// <summary>Returns the setting's letters, as CONFIG GET shows them.</summary>
    public override string ToString()
    {
        KeyspaceEventClasses classes = this;
        string text = string.Concat(Letters.Where(letter => classes.Has(letter)));
        return text.StartsWith(LettersOfAll, StringComparison.Ordinal) ? $"{All}{text[LettersOfAll.Length..]}" : text;
    }

    private static int GetBit(char letter) =>
        Letters.IndexOf(letter, StringComparison.Ordinal) is >= 0 and var index ? 1 << index : 0;
}
