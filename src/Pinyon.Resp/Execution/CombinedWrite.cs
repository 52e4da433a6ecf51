using System.Buffers;
using Pinyon.FrontEnds;
using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Keyspaces;
using Pinyon.Transactions;

namespace Pinyon.Resp.Execution;

/// <summary>
/// Runs a batch of a <see cref="TransactionQueue"/> as one transaction. Each owner gets one call, which has its part of
/// every <see cref="AtomicWrite"/> in the order of the batch.
/// </summary>
/// <remarks>
/// If an owner fails during the commit, all commands of the batch are repeated as plain writes, even those without a
/// key at that owner.
/// </remarks>
internal sealed class CombinedWrite
{
    private readonly GroupApi _group;
    private readonly QueuedTransaction _leader;
    private readonly AtomicWrite[] _writes;
    private ItemOutcome _outcome = new(new PeerResult(PeerStatus.Executed));

    /// <summary>For each write: its reply, once all calls have been executed.</summary>
    private CountReply[]? _replies;

    private CombinedWrite(GroupApi group, QueuedTransaction leader, AtomicWrite[] writes)
    {
        _group = group;
        _leader = leader;
        _writes = writes;
    }

    /// <summary>Whether nothing was written, for a reason that may concern only some of the writes.</summary>
    private bool MayFailOnlySome => _outcome.Error is { } error
        ? error.Failure is not (CacheFailure.OutcomeUnknown or CacheFailure.Busy)
        : _replies is null || Array.Exists(_replies, static reply => reply.Error is not null);

    /// <summary>Runs the batch that starts with <paramref name="first"/>, and stores each write's result.</summary>
    public static async Task RunAsync(GroupApi group, QueuedTransaction leader, AtomicWrite first)
    {
        var combined = new CombinedWrite(
            group, leader, [first, .. leader.Batch.Skip(1).Select(static each => (AtomicWrite)each.Command!)]);
        await combined.RunAsync();
        if (combined is { _writes.Length: > 1, MayFailOnlySome: true })
        {
            leader.Queue.Split(leader);
            combined = new CombinedWrite(group, leader, [first]);
            await combined.RunAsync();
        }

        for (int i = 0; i < combined._writes.Length; i++)
        {
            combined._writes[i].SetResult(combined._outcome, combined._replies?[i]);
        }
    }

    // The replies of these commands are the same in RESP2 and RESP3.
    private static ProcedureCall Concatenate(List<Part> parts)
    {
        if (parts is [var only]) return only.Call;
        var commands = new ByteWriter(parts.Sum(static part => part.Call.Argument.Length));
        foreach (Part part in parts) commands.Write(part.Call.Argument.Span);
        CacheKey[] keys = [.. parts.SelectMany(static part => part.Call.Keys).Distinct()];
        return RespProcedure.CreateCall(ProcedureKind.PlainWrite, keys, commands.WrittenMemory, RespProtocol.Resp2);
    }

    private static void AddReplies(List<Part> parts, ReadOnlySpan<byte> result, CountReply[] replies)
    {
        foreach (Part part in parts)
        {
            int length = ReplyFrames.GetLength(result);
            if (length < 0) throw new CacheException(CacheFailure.InvalidReply, "The owner sent a malformed reply.");
            replies[part.WriteIndex].Add(result[..length]);
            result = result[length..];
        }
    }

    // The transactions of a pipeline run concurrently, so they do not become the session's transaction.
    private async Task RunAsync()
    {
        TransactionCoordinator transaction = _group.CreateTransaction(TransactionMode.Locking);
        transaction.IsUpdate = false;
        transaction.Queued = _leader;
        try
        {
            await transaction.RunAsync(() => PrepareAsync(transaction));
        }
        catch (CacheException failure)
        {
            _outcome = ItemOutcome.FromError(failure);
        }
    }

    private async ValueTask<bool> PrepareAsync(TransactionCoordinator transaction)
    {
        _replies = null;
        List<Part>[] owners = DivideByOwner();
        ItemOutcome[] answers = await _group.CallAsync(transaction, Array.ConvertAll(owners, Concatenate));
        CountReply[] replies = Array.ConvertAll(_writes, static _ => new CountReply());
        foreach ((List<Part> parts, ItemOutcome answer) in owners.Zip(answers))
        {
            // A write continues on a snapshot if an owner is embedded in an application, or has changed.
            if (!answer.IsExecuted)
            {
                _outcome = answer;
                return false;
            }

            AddReplies(parts, answer.Value.Span, replies);
        }

        _replies = replies;
        return Array.TrueForAll(replies, static reply => reply.Error is null);
    }

    private List<Part>[] DivideByOwner()
    {
        Dictionary<int, string> ownerOfSlot = [];
        OrderedDictionary<string, List<Part>> owners = new(StringComparer.Ordinal);
        for (int i = 0; i < _writes.Length; i++)
        {
            foreach (ProcedureCall call in _writes[i].CreateCalls(ownerOfSlot))
            {
                string owner = ownerOfSlot[call.Keys[0].Slot];
                if (!owners.TryGetValue(owner, out List<Part>? parts)) owners[owner] = parts = [];
                parts.Add(new Part(i, call));
            }
        }

        return [.. owners.Values];
    }

    /// <summary>One owner's part of one write.</summary>
    private sealed record Part(int WriteIndex, ProcedureCall Call);
}
