namespace Pinyon.Cluster.Tests.RedisFuzzer;

/// <summary>
/// Generates the arguments of one scenario, with one character for each byte. A scenario has only a few keys, which are
/// also its channels, so that its commands affect each other.
/// </summary>
internal sealed class ArgumentGenerator(Random random)
{
    /// <summary>The start of the year 2100, in Unix seconds.</summary>
    private const long FutureTime = 4_102_444_800;

    private static readonly string[] AllKeys =
    [
        "a", "b", "c", "A", "ab", "abc", "b-", "-", "]", "^", "*", "a?", "[a]", "\\", "a b", "", "\0", "a\0b", "\r\n",
        "\u00ff\u00fe", "\u00c3\u00a9", "{a}1", "{a}2", "{a}3", "{}", "{b}{a}", new('k', 300),
    ];

    private static readonly string[] InvalidIntegers =
    [
        "", " 1", "1 ", "+1", "01", "-0", "-", "1.0", "1e3", "0x10", "one", "1\0", "9223372036854775808",
        "-9223372036854775809", "18446744073709551616", "100000000000000000000000",
    ];

    private static readonly string[] ExtremeIntegers =
    [
        "9223372036854775807", "9223372036854775806", "-9223372036854775808", "-9223372036854775807", "2147483647",
        "2147483648", "-2147483648", "-2147483649", "4294967296",
    ];

    private static readonly string[] UnusualFloats =
    [
        "0.1", "0.2", "-0.0", ".5", "5.", ".", "+1.5", "1e", "1e+", "1E-17", "5e-18", "-4e-18", "1e308", "1e4932",
        "-1e4932", "1.2e4932", "1e-4940", "1e-4951", "1e-5000", "0e99999", "inf", "-Infinity", "infinit", "nan",
        "0x1.8p3", "0X.8", "0x", "0x1p", "0x1p-16445", "1,5", "1.5\n", "\t1.5", "1..2", "1f",
    ];

    private static readonly string[] PatternParts =
        ["*", "*", "*", "?", "a", "a", "b", "c", "A", "[", "[", "]", "]", "[^", "^", "-", "\\", "[a-c]", "[c-a]", "{"];

    private static readonly string[] SetParts = ["a", "b", "c", "A", "-", "-", "^", "]", "\\", "*"];

    // No word is a number, because a small number in the place of a time would let a key expire during the scenario.
    private static readonly string[] Words = ["x", "name", "", "two words", "a\r\nb", "it's", "%s", "\u00c3\u00a9"];

    private readonly string[] _keys = random.GetItems(AllKeys, random.Next(2, 7));
    private int _timeCount;

    /// <summary>The databases that a scenario uses. Database 0 has no hash tags, unlike the others.</summary>
    public static string[] Databases { get; } = ["0", "1", "15"];

    public IEnumerable<string> Keys => _keys.Distinct(StringComparer.Ordinal);

    /// <summary>Returns the arguments for a placeholder of a <see cref="CommandTemplate"/>.</summary>
    public IEnumerable<string> Generate(string placeholder) => placeholder switch
    {
        "<all-keys>" => Keys,
        "<many-scored-members>" => Generate("<many-members>").SelectMany(name => new[] { $"{random.Next(9)}", name }),
        "<many-pairs>" => AllKeys.SelectMany(key => new[] { key, "1" }),
        "<many-members>" => Enumerable.Range(random.Next(300), 2 * random.Next(1, 400)).Select(ToLongMember),
        _ => [GenerateOne(placeholder)],
    };

    // A few hundred of these members need several nodes of a collection's tree.
    private static string ToLongMember(int number) => $"member-{number:d24}";

    private string GenerateOne(string placeholder) => placeholder switch
    {
        "<key>" => Pick(_keys),
        "<member>" => Usually(Pick("a", "b", "c", "1", "2"), "", "01", "-1", "a\0b", ToLongMember(random.Next(500))),
        "<side>" => Usually(Pick("LEFT", "right"), "RIGHT", "up"),
        "<score-bound>" => Pick("", "(") + Usually(Pick(GenerateScore(), "-inf", "+inf"), "", " 1", "1e999", "1\0x"),
        "<member-bound>" => Usually(Pick("[", "(") + GenerateOne("<member>"), "-", "+", "-", "+", "", "a", "+a"),
        "<score>" => GenerateScore(),

        // Redis overflows when it negates the lowest rank.
        "<rank>" => Usually($"{random.Next(-3, 4)}", "9223372036854775807", "-9223372036854775807", "x"),

        // A weight of 0 or less could produce a negative zero.
        "<weight>" => Usually($"{random.Next(1, 4)}", "0.1", "inf", "nan", "x"),
        "<numkeys>" => Usually($"{random.Next(1, 4)}", ["0", "-1", .. ExtremeIntegers, .. InvalidIntegers]),
        "<all-or-none>" => Usually(Pick("0", "100000"), ["-1", "9223372036854775807", .. InvalidIntegers]),

        // Redis would try to return billions of items for a large negative count.
        "<count>" => Usually($"{random.Next(-6, 7)}", "5000", "9223372036854775807", "-9223372036854775808", "1.0", ""),
        "<value>" => GenerateValue(),
        "<integer>" => GenerateInteger(),
        "<float>" => GenerateFloat(),
        "<decimal>" => GenerateDecimal(),
        "<lua-argument>" =>
            Pick("", "=") + Usually($"{random.Next(-4, 6)}{Pick("", "", ".5", ".9")}", "0x2", " 2", "1e0", "x", ""),
        "<json>" => new JsonGenerator(random, GenerateDecimal).Generate(maxProperties: 4),

        // Redis encodes the properties of an object in an undefined order.
        "<ordered-json>" => new JsonGenerator(random, GenerateDecimal).Generate(maxProperties: 1),
        "<pattern>" => GeneratePattern(),
        "<word>" => Pick(Words),
        "<seconds>" => GenerateTime(start: 0, unitsPerSecond: 1),
        "<ms>" => GenerateTime(start: 0, unitsPerSecond: 1000),
        "<unix-seconds>" => GenerateTime(FutureTime, unitsPerSecond: 1),
        "<unix-ms>" => GenerateTime(FutureTime, unitsPerSecond: 1000),

        // Redis would accept an offset between Pinyon's size limit and 512 MB.
        "<offset>" => Usually($"{random.Next(12)}", ["-1", "70000", "536870912", "9223372036854775807", "1.0", ""]),
        "<database>" => Usually(Pick(Databases), ["16", "-1", .. ExtremeIntegers, .. InvalidIntegers]),
        "<protocol>" => Usually(Pick("2", "3"), "1", "4", "three", ""),
        "<cursor>" => Usually("0", "", "00", "+0", "-0", " 0", "0 ", "-", "x", "0.0", "18446744073709551616"),
        "<type>" => Pick("string", "STRING", "hash", "set", "zset", "list", "none", ""),
        _ => throw new ArgumentException($"There is no placeholder {placeholder}.", nameof(placeholder)),
    };

    private string GenerateValue() => random.Next(100) switch
    {
        < 40 => GenerateInteger(),
        < 55 => GenerateFloat(),
        < 65 => Pick(Words),
        < 98 => GenerateBytes(random.Next(40)),

        // Pinyon streams values above 64 KB.
        _ => GenerateBytes(Pick(5_000, 65_536, 65_537, 200_000)),
    };

    private string GenerateInteger() => random.Next(10) switch
    {
        < 7 => $"{random.Next(-12, 13)}",
        < 9 => Pick(ExtremeIntegers),
        _ => Pick(InvalidIntegers),
    };

    private string GenerateFloat() => random.Next(10) switch
    {
        < 3 => $"{random.Next(-99, 100)}.{random.Next(1000)}",
        < 5 => $"{random.Next(-9, 10)}.{random.NextInt64()}e{random.Next(-25, 25)}",
        < 7 => GenerateInteger(),
        _ => Pick(UnusualFloats),
    };

    // The result is finite, and also valid in JSON.
    private string GenerateDecimal() => random.Next(10) switch
    {
        < 1 => Pick("19.99", "0.1", "0.30000000000000004", "1e15", "1e21", "1e-7", "9007199254740993", "1e100"),
        < 4 => $"{random.Next(-999, 1000)}.{random.Next(100):d2}",
        < 6 => $"{random.Next(-12, 13)}",
        < 7 => $"{random.NextInt64() >> random.Next(64)}",
        < 8 => $"{random.Next(1, 1000)}e{random.Next(-25, 25)}",
        _ => $"{random.Next(-9, 10)}.{random.NextInt64()}e{random.Next(-25, 25)}",
    };

    // No score is a negative zero or a whole number of 18 or 19 digits, which Redis formats by the size of the set.
    private string GenerateScore() => random.Next(10) switch
    {
        < 6 => $"{random.Next(-3, 9)}",
        < 8 => $"{random.Next(-9, 10)}.{random.NextInt64()}e{random.Next(-25, 9)}",
        < 9 => Pick("inf", "-inf", "1e308", "1e-310", "0x1p-25", "1000000000000000.25"),
        _ => Pick([.. UnusualFloats.Where(text => text is not ("-0.0" or "0x1p-16445" or "-1e4932"))]),
    };

    // A range never ends in a byte above 127, because Redis compares such bytes differently on each processor.
    private string GeneratePattern() => random.Next(10) switch
    {
        < 2 => Pick("*", "**", "", "?*", "*\u00ff*", "[\u00c3\u00ff]?"),
        < 3 => Pick(_keys),
        < 6 => $"[{string.Concat(random.GetItems(SetParts, random.Next(5)))}]{Pick("", "*")}",
        _ => string.Concat(random.GetItems(PatternParts, random.Next(1, 7))),
    };

    // A time is invalid, has passed, or is far in the future, so no key expires during a scenario. Any two future times
    // are at least 1,000 seconds apart, so the options GT and LT do not depend on the speed of the servers.
    private string GenerateTime(long start, int unitsPerSecond)
    {
        long seconds = 1000 * ((1000L * random.Next(1000)) + ++_timeCount);
        return random.Next(20) switch
        {
            < 14 => $"{((start + seconds) * unitsPerSecond) + random.Next(unitsPerSecond)}",
            < 15 => $"{(Pick(300_000_000_000, 1_000_000_000_000, 9_000_000_000_000_000) + seconds) * unitsPerSecond}",
            < 17 => Pick("0", "-1", "-9223372036854775808", "-9223372036854775", start == 0 ? "-1000" : "1000"),
            < 19 => Pick("9223372036854775807", unitsPerSecond == 1 ? "9223372036854776" : "9223372036854775806"),
            _ => Pick(InvalidIntegers),
        };
    }

    private string GenerateBytes(int length) =>
        string.Concat(Enumerable.Range(0, length).Select(_ => (char)random.Next(256)));

    private string Usually(string usual, params string[] unusual) => random.Next(5) == 0 ? Pick(unusual) : usual;

    private T Pick<T>(params T[] choices) => choices[random.Next(choices.Length)];
}
