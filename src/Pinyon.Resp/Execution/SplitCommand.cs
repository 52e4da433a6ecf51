using Pinyon.Procedures;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Keyspaces;
using Pinyon.Store;

namespace Pinyon.Resp.Execution;

/// <summary>A command that treats each of its keys alike, and is split into one operation for each slot.</summary>
/// <remarks>
/// The keys of one slot become a procedure with the same command. A key that is alone in its slot becomes a plain
/// operation if there is one. A command with many keys runs in steps, each with a batch of its own.
/// </remarks>
internal abstract class SplitCommand(DataCommand row, StoredCommand stored) : ForwardedCommand(row, stored)
{
    /// <summary>The number of keys in one step, unless all keys of the command are in one slot.</summary>
    public const int MaxKeysPerStep = 1024;

    /// <summary>The space that a writer needs beyond its contents in order to write a length.</summary>
    private const int MaxHeaderBytes = 32;

    /// <summary>The 64-bit words of a bitmap that tells which slots a step may already have.</summary>
    private const int SlotFilterWords = 128;

    private int _nextKey;
    private bool? _hasOneSlot;

    public sealed override int KeyCount { get; } = (stored.Count - 1) / row.Keys.Step;

    protected new DataCommand Row { get; } = row;

    /// <summary>The operations of the current step.</summary>
    protected List<Part> Parts { get; } = [];

    /// <summary>For each key of the current step, in order: the key and its operation.</summary>
    protected List<(CacheKey Key, Part Part)> Keys { get; } = [];

    public sealed override void AddTo(Pipeline pipeline)
    {
        CacheGroup group = pipeline.Group;

        // Every key of an MGET is loaded separately in a group with a loader, because a procedure does not load.
        bool joinsKeys = KeyCount > 1 && !(Row.Route is DataRoute.MultiGet && group.Api.Options.HasLoader);
        bool isOneLargePart = joinsKeys && KeyCount > MaxKeysPerStep && (_hasOneSlot ??= HasOneSlot(group));
        int stepKeys = isOneLargePart ? pipeline.Session.Server.Options.MaxTransactionKeys : MaxKeysPerStep;
        int end = Math.Min(KeyCount, _nextKey + stepKeys);
        Span<ulong> seenSlots = stackalloc ulong[SlotFilterWords];
        seenSlots.Clear();
        Parts.Clear();
        Keys.Clear();
        Keys.EnsureCapacity(end - _nextKey);
        Parts.EnsureCapacity(Math.Min(end - _nextKey, MaxKeysPerStep));
        for (; _nextKey < end; _nextKey++)
        {
            CacheKey key = GetKey(group, _nextKey);
            ref ulong seen = ref seenSlots[key.Slot / 64 % SlotFilterWords];
            Keys.Add((key, AddToPart(key.Slot, mayJoin: joinsKeys && (seen & (1UL << key.Slot)) != 0)));
            seen |= 1UL << key.Slot;
        }

        foreach (Part part in Parts)
        {
            bool isPlain = part.KeyNumbers is null && Row.Route is not DataRoute.Count;
            part.Index = isPlain ? AddOperation(pipeline, part.FirstKeyNumber) : AddProcedure(pipeline, part);
        }
    }

    /// <summary>Starts the next step, or returns false if no keys remain.</summary>
    /// <remarks>A command with several steps is alone in its pipeline, so it may replace the batch.</remarks>
    protected bool TryStartNextStep(Pipeline pipeline)
    {
        if (_nextKey == KeyCount) return false;
        pipeline.Session.Closed.ThrowIfCancellationRequested();
        pipeline.ReplaceBatch();
        AddTo(pipeline);
        return true;
    }

    private int GetPosition(int keyNumber) => 1 + (keyNumber * Row.Keys.Step);

    private CacheKey GetKey(CacheGroup group, int keyNumber)
    {
        ReadOnlyMemory<byte> key = Stored[GetPosition(keyNumber)];
        return group.Api.Local.CreateKey(key, new EntryKey(key.Span).Hash);
    }

    private bool HasOneSlot(CacheGroup group)
    {
        int slot = GetKey(group, 0).Slot;
        return Enumerable.Range(1, KeyCount - 1).All(keyNumber => GetKey(group, keyNumber).Slot == slot);
    }

    private CacheKey GetKeyOfStep(int keyNumber) => Keys[keyNumber - _nextKey + Keys.Count].Key;

    // Adds the next key to the operation for its slot, or else to a new one.
    private Part AddToPart(int slot, bool mayJoin)
    {
        for (int i = Parts.Count - 1; mayJoin && i >= 0; i--)
        {
            if (Parts[i].Slot != slot) continue;
            (Parts[i].KeyNumbers ??= [Parts[i].FirstKeyNumber]).Add(_nextKey);
            return Parts[i];
        }

        Parts.Add(new Part(_nextKey, slot));
        return Parts[^1];
    }

    private int AddOperation(Pipeline pipeline, int keyNumber) => Row.Route switch
    {
        DataRoute.MultiGet => pipeline.Batch.AddLoad(GetKeyOfStep(keyNumber)),
        DataRoute.Delete => pipeline.Batch.AddDelete(GetKeyOfStep(keyNumber)),
        _ => pipeline.Batch.AddSet(GetKeyOfStep(keyNumber), Stored[GetPosition(keyNumber) + 1], timeToLive: 0),
    };

    private int AddProcedure(Pipeline pipeline, Part part)
    {
        List<int> keyNumbers = part.KeyNumbers ?? [part.FirstKeyNumber];
        int step = Row.Keys.Step;
        using var command = new RespWriter();
        command.Buffer.ExpectedLength = Stored.Encoded.Length + MaxHeaderBytes;
        command.WriteArrayHeader(1 + (keyNumbers.Count * step));
        command.WriteBulkString(Stored[0].Span);
        foreach (int keyNumber in keyNumbers)
        {
            for (int i = 0; i < step; i++) command.WriteBulkString(Stored[GetPosition(keyNumber) + i].Span);
        }

        CacheKey[] keys = [.. keyNumbers.Select(GetKeyOfStep)];
        part.Call =
            RespProcedure.CreateCall(Row.GetKind(Stored.Arguments), keys, command.Detach(), pipeline.Session.Protocol);
        bool isHeld = Row.Route is DataRoute.MultiGet;
        return pipeline.Batch.AddCall(part.Call.ToItem(), returnsValues: false, isHeld);
    }

    /// <summary>One operation of a split command.</summary>
    protected sealed class Part(int firstKeyNumber, int slot)
    {
        public int Slot => slot;

        /// <summary>The position of the operation's first key among the command's keys.</summary>
        public int FirstKeyNumber => firstKeyNumber;

        /// <summary>The positions of all the operation's keys, or null if it has only one.</summary>
        public List<int>? KeyNumbers { get; set; }

        /// <summary>The operation's procedure, or null for a plain operation.</summary>
        public ProcedureCall? Call { get; set; }

        /// <summary>The operation's index in the batch.</summary>
        public int Index { get; set; }

        public bool IsProcedure => Call is not null;
    }
}
