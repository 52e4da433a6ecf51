using Pinyon.Procedures;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Store;

namespace Pinyon.Resp.Execution;

/// <summary>A command that treats each of its keys alike, and is split into one operation for each slot.</summary>
/// <remarks>
/// <para>
/// The keys of one slot become a procedure with the same command. A key that is alone in its slot becomes a plain
/// operation if there is one. A command with many keys runs in steps, each with a batch of its own.
/// </para>
/// <para>
/// A command within the limits of a transaction is atomic. A write then becomes an <see cref="AtomicWrite"/> instead.
/// A read keeps its keys blocked in the batch, and is repeated as an <see cref="AtomicRead"/> unless its parts are a
/// snapshot. A read with several steps starts as one.
/// </para>
/// </remarks>
internal abstract class SplitCommand(DataCommand row, StoredCommand stored) : ForwardedCommand(row, stored)
{
    /// <summary>The number of keys in one step, unless all keys of the command are in one slot.</summary>
    public const int MaxKeysPerStep = 1024;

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

    /// <summary>Whether the command is a read that has several parts or steps, and fits in a transaction.</summary>
    protected bool MustBeSnapshot { get; private set; }

    protected bool IsLastStep => _nextKey == KeyCount;

    /// <summary>Returns whether a transaction has failed where separate operations on its keys can succeed.</summary>
    public static bool NeedsSteps(CacheException failure) => failure
        is { Failure: CacheFailure.OutcomeUnknown or CacheFailure.TooLarge }
        or { Failure: CacheFailure.Busy, InnerException: CacheException { Failure: CacheFailure.OutcomeUnknown } };

    public override void AddTo(Pipeline pipeline)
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

        bool hasSeveralParts = Parts.Count > 1 || !IsLastStep;
        MustBeSnapshot = hasSeveralParts && Row.Has(CommandFlags.ReadOnly) && FitsTransaction(pipeline);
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
        if (IsLastStep) return false;
        pipeline.Session.Closed.ThrowIfCancellationRequested();
        pipeline.ReplaceBatch();
        AddTo(pipeline);
        return true;
    }

    /// <summary>Returns whether the command has several keys, and is within the limits of a transaction.</summary>
    protected bool FitsTransaction(Pipeline pipeline) =>
        KeyCount > 1
        && KeyCount <= pipeline.Session.Server.Options.MaxTransactionKeys
        && Stored.Encoded.Length <= pipeline.Group.Api.MaxResultLength;

    /// <summary>Runs the parts of the current step, up to the first that fails, and returns its error.</summary>
    protected async ValueTask<CacheException?> RunPartsAsync(Pipeline pipeline)
    {
        foreach (Part part in Parts)
        {
            await pipeline.RunUntilAsync(part.Index);
            if (pipeline.Batch.GetError(part.Index) is { } error) return error;
        }

        return null;
    }

    /// <summary>Returns whether the parts, which have all run, have seen one state of the cache.</summary>
    protected bool IsSnapshot(Pipeline pipeline) => pipeline.Batch.IsSnapshot(Parts[0].Index, Parts.Count);

    protected CacheKey[] GetAllKeys(Pipeline pipeline) =>
        [.. Enumerable.Range(0, KeyCount).Select(keyNumber => GetKey(pipeline.Group, keyNumber))];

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
        DataRoute.MultiGet => pipeline.Batch.AddLoad(GetKeyOfStep(keyNumber), isHeld: MustBeSnapshot),
        DataRoute.Delete => pipeline.Batch.AddDelete(GetKeyOfStep(keyNumber)),
        _ => pipeline.Batch.AddSet(GetKeyOfStep(keyNumber), Stored[GetPosition(keyNumber) + 1], timeToLive: 0),
    };

    private int AddProcedure(Pipeline pipeline, Part part)
    {
        List<int> keyNumbers = part.KeyNumbers ?? [part.FirstKeyNumber];
        CacheKey[] keys = [.. keyNumbers.Select(GetKeyOfStep)];
        part.Call = OwnerCalls.CreateCall(Row, Stored, keyNumbers, keys, pipeline.Session.Protocol);
        bool isHeld = MustBeSnapshot || Row.Route is DataRoute.MultiGet;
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
