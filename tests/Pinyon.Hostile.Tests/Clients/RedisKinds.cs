using System.Text;

namespace Pinyon.Hostile.Tests.Clients;

/// <summary>The kinds of abusive clients of the Redis port.</summary>
internal static class RedisKinds
{
    /// <summary>The channel on which the test must publish, for the kind that subscribes.</summary>
    public const string Channel = "hostile";

    private const string Small = HostileKind.SmallValueKey;
    private const string Large = HostileKind.LargeValueKey;

    public static HostileKind[] All { get; } =
    [
        Kind("announced", "announces a value of 512 MB and sends 1 MB", StartOfSet(512 << 20), Text(10_000), 100),
        Kind("lying", "announces a value of 3 MB and sends 2 MB", StartOfSet(3_000_000), Text(10_000), 200),
        Kind("nested", "nests a million arrays", "", Repeat("*1\r\n", 1000), 1000),
        Kind("http", "sends commands in an HTTP request", "POST / HTTP/1.1\r\nHost: localhost\r\n\r\nFLUSHALL\r\n"),
        Kind("pipeline", "requests 60 KB a million times", "", Repeat(Encode("GET", Small), 1000), 1000),
        Kind("reader", "requests a large value 1,000 times", "", Encode("GET", Large), 1000),
        Kind("range", "requests a copy of a large value 1,000 times", "", Encode("GETRANGE", Large, "0", "-1"), 1000),
        Kind("mget", "requests 60 KB 5,000 times in one command", Encode(["MGET", .. Enumerable.Repeat(Small, 5000)])),
        Kind("keys", "lists all keys 1,000 times", "", Encode("KEYS", "*"), 1000),
        Kind("inline", "sends a line of 30,000 words", $"DEL{Repeat(" a", 30_000)}\r\n"),
        Kind("subscriber", "subscribes to a channel", Encode("SUBSCRIBE", Channel)),
        Kind("watch", "watches 4,000 keys", Encode(["WATCH", .. Enumerable.Range(0, 4000).Select(i => $"key{i}")])),
        Kind("multi", "queues 100 MB of commands", Encode("MULTI"), Encode("SET", "a", Text(10_000)), 10_000),
        Kind("exec", "executes a transaction whose reply has 240 MB",
            Encode("MULTI") + Repeat(Encode("GET", Small), 4000) + Encode("EXEC")),
    ];

    /// <summary>Encodes a command, or an array reply, whose arguments are ASCII.</summary>
    public static string Encode(params string[] arguments) =>
        $"*{arguments.Length}\r\n{string.Concat(arguments.Select(each => $"${each.Length}\r\n{each}\r\n"))}";

    private static HostileKind Kind(
        string name, string description, string start, string repeated = "", int repeats = 0) =>
        new($"redis-{name}", HostilePort.Redis, Encoding.ASCII.GetBytes(start), description)
        {
            RepeatedBytes = Encoding.ASCII.GetBytes(repeated),
            Repeats = repeats,
        };

    private static string StartOfSet(int announcedBytes) => $"*3\r\n$3\r\nSET\r\n$1\r\na\r\n${announcedBytes}\r\n";

    private static string Text(int length) => new('x', length);

    private static string Repeat(string text, int count) => string.Concat(Enumerable.Repeat(text, count));
}
