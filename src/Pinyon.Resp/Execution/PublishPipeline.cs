using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.PubSub;

namespace Pinyon.Resp.Execution;

/// <summary>
/// Runs a connection's consecutive PUBLISH commands together, so that they share the requests to other members, and
/// writes their replies in order. It has the limits of a <see cref="Pipeline"/>.
/// </summary>
internal sealed class PublishPipeline(RespSession session, CommandRecorder recorder) : IDisposable
{
    private readonly List<(Command Row, StoredCommand Call, long StartedAt, Task<long> Receivers)> _calls = [];
    private long _reservedBytes;

    /// <summary>Returns whether a command may join the pending commands.</summary>
    public bool CanAdd(Command command, CommandArguments arguments) => command is PublishCommand
        && _calls.Count < Pipeline.MaxKeys
        && _reservedBytes + arguments.Encoded.Length <= Pipeline.MaxCommandBytes;

    /// <summary>Copies a command, and starts it.</summary>
    public void Add(PublishCommand command, CommandArguments arguments)
    {
        // The connection has already received the command, so its copy is counted even if it exceeds the budget.
        session.Server.Buffers.Reserve(arguments.Encoded.Length);
        _reservedBytes += arguments.Encoded.Length;
        StoredCommand call = arguments.Store();
        _calls.Add((command, call, recorder.GetTimestamp(), command.StartAsync(session, call)));
    }

    public async ValueTask RunAsync(RespWriter output)
    {
        foreach ((Command row, StoredCommand call, long startedAt, Task<long> receivers) in _calls)
        {
            output.WriteInteger(await receivers);
            recorder.Record(row, call.Arguments, startedAt, isError: false);
        }
    }

    public void Dispose()
    {
        session.Server.Buffers.Release(_reservedBytes);
        _reservedBytes = 0;
    }
}
