using Pinyon.Messages;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Keyspaces;
using Pinyon.Transactions;

namespace Pinyon.Resp.Execution;

/// <summary>A command that treats each of its keys alike, and is split into one operation for each slot.</summary>
/// <remarks>
/// The keys of one slot become a transaction with the same command. A key that is alone in its slot becomes a plain
/// operation if there is one. A command with many keys runs in steps, each with a batch of its own.
/// </remarks>
internal abstract class SplitCommand(DataCommand row, StoredCommand stored) : ForwardedCommand(row, stored)
{
    /// <summary>The number of keys in one step, unless all keys of the command are in one slot.</summary>
    public const int MaxKeysPerStep = 1024;

    /// <summary>The space that a writer needs beyond its contents in order to write a length.</summary>
    private const int MaxHeaderBytes = 32;

    private int _nextKey;
    private bool? _hasOneSlot;

    /// <summary>The number of keys in the command.</summary>
    protected int KeyCount => (Stored.Count - 1) / Row.Keys.Step;

    /// <summary>The operations of the current step.</summary>
    protected List<Part> Parts { get; } = [];

    /// <summary>For each key of the current step, in order: the key and its operation.</summary>
    protected List<(CacheKey Key, Part Part)> Keys { get; } = [];

    public sealed override void AddTo(Pipeline pipeline)
    {
        CacheGroup group = pipeline.Group;

        // Every key of an MGET is loaded separately in a group with a loader, because a transaction does not load.
        bool joinsKeys = KeyCount > 1 && !(Row.Route is DataRoute.MultiGet && group.Options.HasLoader);
        bool isOneLargePart = joinsKeys && KeyCount > MaxKeysPerStep && (_hasOneSlot ??= HasOneSlot(group));
        int stepKeys = isOneLargePart ? pipeline.Session.Server.Options.MaxTransactionKeys : MaxKeysPerStep;
        int end = Math.Min(KeyCount, _nextKey + stepKeys);
        Dictionary<int, Part>? partsBySlot = joinsKeys ? new(Math.Min(KeyCount, MaxKeysPerStep)) : null;
        Parts.Clear();
        Keys.Clear();
        Keys.EnsureCapacity(end - _nextKey);
        for (; _nextKey < end; _nextKey++)
        {
            CacheKey key = GetKey(group, _nextKey);
            Part part = FindPart(partsBySlot, key.Slot);
            part.KeyNumbers.Add(_nextKey);
            Keys.Add((key, part));
        }

        bool needsTransaction = Row.Route is DataRoute.Count
            || (joinsKeys && ExpirationHold.IsActive(pipeline.Session));
        foreach (Part part in Parts)
        {
            CreateOperation(pipeline, part, needsTransaction);
            bool mayReadAgain = part.IsTransaction && Row.Route is DataRoute.MultiGet;
            part.Index = pipeline.Batch.Add(part.Operation, part.Item, isHeld: mayReadAgain);
        }
    }

    /// <summary>Starts the next step, or returns false if no keys remain.</summary>
    /// <remarks>A command with several steps is alone in its pipeline, so it may replace the batch.</remarks>
    protected bool TryStartNextStep(Pipeline pipeline)
    {
        if (_nextKey == KeyCount) return false;
        pipeline.Session.Closed.ThrowIfCancellationRequested();
        pipeline.StartBatch(MaxKeysPerStep);
        AddTo(pipeline);
        return true;
    }

    private int GetPosition(int keyNumber) => 1 + (keyNumber * Row.Keys.Step);

    private CacheKey GetKey(CacheGroup group, int keyNumber) =>
        new CacheKey(Stored[GetPosition(keyNumber)]).WithHashTags(group.Options.UseHashTags);

    private bool HasOneSlot(CacheGroup group)
    {
        int slot = GetKey(group, 0).Slot;
        return Enumerable.Range(1, KeyCount - 1).All(keyNumber => GetKey(group, keyNumber).Slot == slot);
    }

    private Part FindPart(Dictionary<int, Part>? partsBySlot, int slot)
    {
        if (partsBySlot is not null && partsBySlot.TryGetValue(slot, out Part? known)) return known;

        var part = new Part();
        Parts.Add(part);
        partsBySlot?.Add(slot, part);
        return part;
    }

    private void CreateOperation(Pipeline pipeline, Part part, bool needsTransaction)
    {
        int firstKeyOfStep = _nextKey - Keys.Count;
        if (part.KeyNumbers is [int only] && !needsTransaction)
        {
            bool isSet = Row.Route is DataRoute.MultiSet;
            part.Item = new PeerItem(Keys[only - firstKeyOfStep].Key, isSet ? Stored[GetPosition(only) + 1] : default);
            part.Operation = Row.Route switch
            {
                DataRoute.MultiGet => PeerOperation.Load,
                DataRoute.MultiSet => PeerOperation.Set,
                _ => PeerOperation.Delete,
            };
            return;
        }

        int step = Row.Keys.Step;
        using var command = new RespWriter();
        command.Buffer.ExpectedLength = Stored.Encoded.Length + MaxHeaderBytes;
        command.WriteArrayHeader(1 + (part.KeyNumbers.Count * step));
        command.WriteBulkString(Stored[0].Span);
        var keys = new CacheKey[part.KeyNumbers.Count];
        for (int i = 0; i < keys.Length; i++)
        {
            int keyNumber = part.KeyNumbers[i];
            keys[i] = Keys[keyNumber - firstKeyOfStep].Key;
            for (int j = 0; j < step; j++) command.WriteBulkString(Stored[GetPosition(keyNumber) + j].Span);
        }

        part.Item = RespProcedure.CreateItem(command.Detach(), keys, pipeline.Session.Protocol);
        part.Item = ExpirationHold.Attach(pipeline.Session, pipeline.Group, part.Item);
        part.Operation = Row.GetKind(Stored.Arguments).ToOperation();
    }

    /// <summary>One operation of a split command.</summary>
    protected sealed class Part
    {
        /// <summary>The positions of the operation's keys among the command's keys.</summary>
        public List<int> KeyNumbers { get; } = new(1);

        public PeerOperation Operation { get; set; }

        public PeerItem Item { get; set; }

        /// <summary>The operation's index in the batch.</summary>
        public int Index { get; set; }

        public bool IsTransaction => Item.Transaction is not null;
    }
}
