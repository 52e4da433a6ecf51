using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Monitoring;

/// <summary>Records every command in the statistics, and slow commands in the slow log.</summary>
internal sealed class CommandMonitor(CommandTable commands, TimeProvider time)
{
    private readonly double _nanosecondsPerTimestamp = 1e9 / time.TimestampFrequency;

    /// <summary>The counters by <see cref="Command.Index"/>. A command that was never sent has none.</summary>
    private readonly CommandCounters?[] _counters = new CommandCounters?[commands.All.Count];

    public SlowLog SlowLog { get; } = new(time);

    /// <summary>
    /// Records a command whose reply has been written. Its duration has the unit of
    /// <see cref="TimeProvider.GetTimestamp"/>, and includes any wait for other members.
    /// </summary>
    public void Record(
        RespSession session, Command command, in CommandArguments arguments, long elapsedTimestamp, bool isError)
    {
        long nanoseconds = (long)(elapsedTimestamp * _nanosecondsPerTimestamp);
        GetCounters(command).RecordCalls(count: 1, nanoseconds, isError);
        long microseconds = nanoseconds / 1000;
        if (SlowLog.IsSlow(microseconds)) SlowLog.Add(session, command, arguments, microseconds);
    }

    /// <summary>Records successful commands that were timed together, each with their mean duration.</summary>
    public void Record(ReadOnlySpan<Command> calls, long elapsedTimestamp)
    {
        long nanoseconds = (long)(elapsedTimestamp * _nanosecondsPerTimestamp / calls.Length);
        while (calls is [var command, ..])
        {
            int count = 1;
            while (count < calls.Length && calls[count] == command) count++;
            GetCounters(command).RecordCalls(count, nanoseconds, isError: false);
            calls = calls[count..];
        }
    }

    /// <summary>Records a command that was refused without being executed.</summary>
    public void RecordRejection(Command command) => GetCounters(command).RecordRejection();

    /// <summary>Returns the statistics of the commands that clients have sent, ordered by name.</summary>
    public IEnumerable<(Command Command, CommandTotals Totals)> ReadTotals()
    {
        foreach (Command command in commands.All)
        {
            if (_counters[command.Index] is { } counters) yield return (command, counters.Read());
        }
    }

    public void ResetTotals() => Array.Clear(_counters);

    private CommandCounters GetCounters(Command command)
    {
        if (_counters[command.Index] is { } existing) return existing;
        var created = new CommandCounters();
        return Interlocked.CompareExchange(ref _counters[command.Index], created, comparand: null) ?? created;
    }
}
