using System.Text;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Monitoring;

/// <summary>Retains the most recent commands whose duration reached a threshold.</summary>
internal sealed class SlowLog(TimeProvider time)
{
    /// <summary>The number of commands that the log retains, unless <c>slowlog-max-len</c> is set.</summary>
    public const int DefaultCapacity = 128;

    /// <summary>The highest value of <see cref="Capacity"/>. A full log then uses at most 4 MB.</summary>
    public const int MaxCapacity = 512;

    /// <summary>The number of arguments that an entry retains, including the command's name.</summary>
    public const int MaxArguments = 32;

    /// <summary>The number of bytes that an entry retains of each argument.</summary>
    public const int MaxArgumentBytes = 128;

    private readonly Queue<SlowLogEntry> _entries = new();
    private readonly OrderedLock _lock = new();
    private long _nextId;

    /// <summary>The duration from which a command is logged. A negative value turns the log off.</summary>
    public long ThresholdMicroseconds { get; set; } = 10_000;

    /// <summary>The number of entries that are retained.</summary>
    public int Capacity { get; private set; } = DefaultCapacity;

    public bool IsSlow(long microseconds) => microseconds >= ThresholdMicroseconds && ThresholdMicroseconds >= 0;

    public void Add(RespSession session, Command command, CommandArguments arguments, long microseconds)
    {
        // The commands that a client may send before it has authenticated are those that can contain a token.
        List<byte[]> retained = Copy(arguments, isSecret: command.Has(CommandFlags.NoAuth));
        long now = time.GetUtcNow().ToUnixTimeSeconds();
        string address = $"{session.RemoteEndPoint}";
        using (_lock.Enter())
        {
            _entries.Enqueue(new SlowLogEntry(_nextId++, now, microseconds, retained, address, session.Name ?? ""));
            Trim();
        }
    }

    /// <summary>Returns the entries, newest first.</summary>
    public SlowLogEntry[] GetEntries()
    {
        using (_lock.Enter()) return [.. _entries.Reverse()];
    }

    public void SetCapacity(int capacity)
    {
        using (_lock.Enter())
        {
            Capacity = capacity;
            Trim();
        }
    }

    public void Clear()
    {
        using (_lock.Enter()) _entries.Clear();
    }

    private static List<byte[]> Copy(CommandArguments arguments, bool isSecret)
    {
        int count = arguments.Count > MaxArguments ? MaxArguments - 1 : arguments.Count;
        List<byte[]> copies = [];
        for (int i = 0; i < count; i++) copies.Add(Shorten(isSecret && i > 0 ? "(redacted)"u8 : arguments[i]));
        if (count < arguments.Count) copies.Add(DescribeRest(arguments.Count - count, "arguments"));
        return copies;
    }

    private static byte[] Shorten(ReadOnlySpan<byte> argument)
    {
        if (argument.Length <= MaxArgumentBytes) return argument.ToArray();
        return [.. argument[..MaxArgumentBytes], .. DescribeRest(argument.Length - MaxArgumentBytes, "bytes")];
    }

    private static byte[] DescribeRest(int count, string unit) => Encoding.ASCII.GetBytes($"... ({count} more {unit})");

    private void Trim()
    {
        while (_entries.Count > Capacity) _entries.Dequeue();
    }
}

/// <summary>One command in the <see cref="SlowLog"/>.</summary>
/// <param name="Id">The entry's number, which increases by one for each entry.</param>
/// <param name="UnixSeconds">The time at which the command completed.</param>
/// <param name="Microseconds">The duration of the command.</param>
/// <param name="Arguments">The command's name and arguments, which may be shortened.</param>
/// <param name="ClientAddress">The client's address and port.</param>
/// <param name="ClientName">The name of the client's connection, or an empty string.</param>
internal sealed record SlowLogEntry(
    long Id,
    long UnixSeconds,
    long Microseconds,
    IReadOnlyList<byte[]> Arguments,
    string ClientAddress,
    string ClientName);
