using System.Buffers;
using Pinyon.FrontEnds;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Execution;

/// <summary>A command that the owner of its keys runs as a procedure, and whose reply is copied.</summary>
/// <remarks>
/// Consecutive updates of one key, such as INCR and EXPIRE, form a chain. The first command of the chain sends all of
/// them in one procedure, so that they need one round trip, and each command passes the remaining replies on.
/// </remarks>
internal sealed class ForwardedProcedure : ForwardedCommand
{
    private readonly DataCommand _row;
    private readonly ProcedureKind _kind;
    private readonly ForwardedProcedure _first;
    private ForwardedProcedure? _next;
    private ProcedureCall? _call;
    private int _index;
    private ReadOnlyMemory<byte> _replies;
    private CacheException? _error;

    /// <summary>In the first command of a chain: whether any command of the chain returns a stored value.</summary>
    private bool _returnsValue;

    /// <summary>Creates the command, and chains it to <paramref name="previous"/> if possible.</summary>
    public ForwardedProcedure(DataCommand row, StoredCommand stored, ForwardedProcedure? previous)
        : base(row, stored)
    {
        _row = row;
        _kind = row.GetKind(stored.Arguments);
        _returnsValue = row.ReturnsValue && row.CopiesValues(stored.Arguments);
        _first = this;
        if (previous is null || !CanFollow(previous)) return;

        previous._next = this;
        _first = previous._first;
        _first._returnsValue |= _returnsValue;
    }

    private bool IsChainable => _kind is ProcedureKind.Update && Row.Keys == KeyPositions.One;

    public override void AddTo(Pipeline pipeline)
    {
        if (_first != this) return;
        ReadOnlyMemory<byte> commands = _next is null ? Stored.Encoded : EncodeChain();
        bool copies = _next is not null || _row.CopiesValues(Stored.Arguments);
        RespSession session = pipeline.Session;
        _call = RespProcedure.CreateCall(_kind, _row.GetKeys(Stored.Arguments), commands, session.Protocol, copies);
        _index = pipeline.Batch.AddCall(_call, _returnsValue);
    }

    public override ValueTask WriteReplyAsync(Pipeline pipeline, RespWriter output)
    {
        if (_first != this) return WriteNextReplyAsync(pipeline, output);

        // Most commands have been answered together with the first command of their pipeline.
        if (!pipeline.Batch[_index].IsExecuted) return ReceiveAndWriteReplyAsync(pipeline, output);
        _replies = pipeline.Batch[_index].Value;
        pipeline.Batch.Release(_index);
        return WriteNextReplyAsync(pipeline, output);
    }

    private bool CanFollow(ForwardedProcedure previous)
    {
        // Two values together could exceed the limit for one procedure's result.
        if (_returnsValue && previous._first._returnsValue) return false;
        return previous.IsChainable && IsChainable && Stored[1].Span.SequenceEqual(previous.Stored[1].Span);
    }

    private ValueTask WriteNextReplyAsync(Pipeline pipeline, RespWriter output)
    {
        int length = _error is null ? ReplyFrames.GetLength(_replies.Span) : 0;
        if (length < 0)
        {
            _error = new CacheException(CacheFailure.InvalidReply, "The key's owner sent a malformed reply.");
        }

        if (_next is not null)
        {
            _next._error = _error;
            _next._replies = _replies[Math.Max(length, 0)..];
        }

        ReadOnlyMemory<byte> replies = _replies;
        _replies = default;
        if (_error is null) return ValueReplies.CopyReplyAsync(pipeline.Session, replies[..length], output);
        output.WriteError(FailureErrors.ToError(_error));
        return default;
    }

    private ReadOnlyMemory<byte> EncodeChain()
    {
        var commands = new ArrayBufferWriter<byte>();
        for (ForwardedProcedure? command = this; command is not null; command = command._next)
        {
            commands.Write(command.Stored.Encoded.Span);
        }

        return commands.WrittenMemory;
    }

    private async ValueTask ReceiveAndWriteReplyAsync(Pipeline pipeline, RespWriter output)
    {
        try
        {
            _replies = await pipeline.GetRepliesAsync(_call!, await pipeline.GetOutcomeAsync(_index));
        }
        catch (CacheException exception)
        {
            _error = exception;
        }
        finally
        {
            pipeline.Batch.Release(_index);
        }

        pipeline.Session.Memory.ShrinkToReply(_replies.Length);
        await WriteNextReplyAsync(pipeline, output);
        if (_next is null) pipeline.Session.Memory.ShrinkToReply(length: 0);
    }
}
