using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.PubSub;

namespace Pinyon.Resp.Execution;

/// <summary>
/// Runs a connection's consecutive PUBLISH commands together, so that they share the requests to other members, and
/// writes their replies in order. It has the limits of a <see cref="Pipeline"/>.
/// </summary>
internal sealed class PublishPipeline(RespSession session, CommandRecorder recorder)
{
    private readonly List<(Command Row, StoredCommand Call, long StartedAt, Task<long> Receivers)> _calls = [];
    private long _commandBytes;

    /// <summary>Returns whether a command may join the pending commands.</summary>
    public bool CanAdd(Command command, CommandArguments arguments) => command is PublishCommand
        && _calls.Count < Pipeline.MaxKeys
        && _commandBytes + arguments.Encoded.Length <= Pipeline.MaxCommandBytes;

    /// <summary>Copies a command, and starts it.</summary>
    public void Add(PublishCommand command, CommandArguments arguments)
    {
        _commandBytes += arguments.Encoded.Length;
        StoredCommand call = session.Store(arguments);
        long startedAt = recorder.GetTimestamp();
        _calls.Add((command, call, startedAt, command.StartAsync(session.Server, session.GroupName, call)));
    }

    public async ValueTask RunAsync(RespWriter output)
    {
        foreach ((Command row, StoredCommand call, long startedAt, Task<long> receivers) in _calls)
        {
            output.WriteInteger(await receivers);
            recorder.Record(row, call.Arguments, startedAt, isError: false);
        }
    }
}
