using System.Buffers;
using Pinyon.Messages;
using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Transactions;

namespace Pinyon.Resp.Execution;

/// <summary>A command that the owner of its keys runs as a transaction, and whose reply is copied.</summary>
/// <remarks>
/// Consecutive updates of one key, such as INCR and EXPIRE, form a chain. The first command of the chain sends all of
/// them in one transaction, so that they need one round trip, and each command passes the remaining replies on.
/// </remarks>
internal sealed class ForwardedTransaction : ForwardedCommand
{
    private readonly TransactionKind _kind;
    private readonly bool _isFirst = true;
    private ForwardedTransaction? _next;
    private PeerItem _item;
    private int _index;
    private ReadOnlyMemory<byte> _replies;
    private CacheException? _error;

    /// <summary>Creates the command, and chains it to <paramref name="previous"/> if possible.</summary>
    public ForwardedTransaction(DataCommand row, StoredCommand stored, ForwardedTransaction? previous)
        : base(row, stored)
    {
        _kind = row.GetKind(stored.Arguments);
        if (previous is { IsChainable: true } && IsChainable && stored[1].Span.SequenceEqual(previous.Stored[1].Span))
        {
            previous._next = this;
            _isFirst = false;
        }
    }

    private bool IsChainable => _kind is TransactionKind.Update && Row.Keys == KeyPositions.One;

    public override void AddTo(Pipeline pipeline)
    {
        if (!_isFirst) return;
        ReadOnlyMemory<byte> commands = _next is null ? Stored.Encoded : EncodeChain();
        _item = RespProcedure.CreateItem(commands, Row.GetKeys(Stored.Arguments), pipeline.Session.Protocol);
        _item = ExpirationHold.Attach(pipeline.Session, pipeline.Group, _item);
        _index = pipeline.Batch.Add(_kind.ToOperation(), _item);
    }

    public override async ValueTask WriteReplyAsync(Pipeline pipeline, RespWriter output)
    {
        if (_isFirst) await ReceiveRepliesAsync(pipeline);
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

        if (_error is not null) output.WriteError(FailureErrors.ToError(_error));
        else await ValueReplies.CopyReplyAsync(pipeline.Session, _replies[..length], output);
        _replies = default;
    }

    private ReadOnlyMemory<byte> EncodeChain()
    {
        var commands = new ArrayBufferWriter<byte>();
        for (ForwardedTransaction? command = this; command is not null; command = command._next)
        {
            commands.Write(command.Stored.Encoded.Span);
        }

        return commands.WrittenMemory;
    }

    private async ValueTask ReceiveRepliesAsync(Pipeline pipeline)
    {
        try
        {
            ItemOutcome outcome = await pipeline.GetOutcomeAsync(_index, _kind.ToOperation(), _item);
            _error = outcome.Error;
            if (_error is not null) return;

            _replies = await pipeline.Procedure.GetRepliesAsync(
                pipeline.Session, pipeline.Group, _kind, _item, outcome.Result);
        }
        catch (CacheException exception)
        {
            _error = exception;
        }
        finally
        {
            pipeline.Batch.Release(_index);
        }
    }
}
