using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Execution;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.Tracking;

namespace Pinyon.Resp.Transactions;

/// <summary>An EXEC on one key, or in a database with a single owner, which shares a request with others.</summary>
internal sealed class ForwardedExec(Command row, StoredCommand stored, MultiState state) : ForwardedCommand(row, stored)
{
    private TransactionPart _part = null!;

    public override bool CanBeOvertaken => false;

    public override int KeyCount => state.QueuedKeys;

    public override long Bytes { get; } = state.Commands.Sum(static queued => (long)queued.Call.Encoded.Length);

    /// <summary>Returns the session's open transaction as a forwarded command, or null if it must run alone.</summary>
    public static ForwardedExec? Create(RespSession session, Command row, CommandArguments arguments)
    {
        MultiState? open = session.Features.Get<MultiState>();
        if (open is not { IsOpen: true, IsDirty: false, HasFailedWatch: false, Watches.Count: 0 }) return null;
        if (session.Features.Get<TrackingClient>() is not null || session.ReservedQueueBytes > 0) return null;

        bool hasSingleOwner = session.Server.Node.GetGroup(session.GroupName).Api.Local.HasSingleOwner;
        foreach ((Command queued, StoredCommand call) in open.Commands)
        {
            if (queued is not DataCommand data || data.CountKeys(call.Arguments) == 0) return null;
            if (!hasSingleOwner && !UsesOnly(data, call, open.Commands[0].Call[1].Span)) return null;
            if (data.FindSessionHandler(call.Arguments) is not null) return null;
            if (session.FindAccessError(data, call.Arguments) is not null) return null;
        }

        if (open.Commands.Count == 0) return null;
        return new ForwardedExec(row, session.Store(arguments), open) { Series = typeof(MultiState) };
    }

    public override void OnAdded(RespSession session)
    {
        bool writes = state.Commands.Exists(static queued => queued.Row.Has(CommandFlags.Write));
        if (writes) session.Writes.Add(session.GroupName, session.NextCommandStartsAt);
        session.Features.Remove<MultiState>();
    }

    public override void AddTo(Pipeline pipeline)
    {
        int[] all = [.. Enumerable.Range(0, state.Commands.Count)];
        _part = new TransactionPart(state.Commands, all, watches: [], pipeline.Session.Protocol);
        Index = pipeline.Batch.AddCall(_part.StandaloneCall.ToItem(), _part.ReturnsValues);
    }

    public override async ValueTask WriteReplyAsync(Pipeline pipeline, RespWriter output)
    {
        try
        {
            ItemOutcome outcome = await pipeline.GetOutcomeAsync(Index);
            await new MultiExecutor(pipeline.Session, state, output).WriteReplyAsync(_part, outcome);
        }
        finally
        {
            pipeline.Batch.Release(Index);
            pipeline.Session.Memory.Release();
        }
    }

    private static bool UsesOnly(DataCommand command, StoredCommand call, ReadOnlySpan<byte> key) =>
        command.Keys.First == 1 && command.CountKeys(call.Arguments) == 1 && call[1].Span.SequenceEqual(key);
}
