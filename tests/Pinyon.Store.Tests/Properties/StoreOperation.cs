using System.Buffers;
using Pinyon.Store.Tests.Kit;

namespace Pinyon.Store.Tests.Properties;

/// <summary>One operation on a store and on its model.</summary>
/// <param name="Kind">The operation.</param>
/// <param name="Wait">Milliseconds that pass before it.</param>
/// <param name="Key">The key's number.</param>
/// <param name="Length">The value's length, the work of a tick, or the step of a scan.</param>
/// <param name="Options">The write options; their expiry counts from the operation's time.</param>
internal sealed record StoreOperation(OperationKind Kind, int Wait, int Key, int Length, WriteOptions Options)
{
    private string Name => $"key{Key}";

    // The letter varies with the length, so that either the longer or the shorter value can win a version tie.
    private string Value => new((char)('a' + Length % 7), Length);

    /// <summary>Creates a pseudo-random operation from a number.</summary>
    public static StoreOperation Of(int number)
    {
        var random = new Random(number);
        var options = new WriteOptions(
            (ulong)random.Next(10),
            (uint)random.Next(2),
            random.Next(2) == 0 ? random.Next(1, 300) : 0,
            random.Next(3) == 0 ? random.Next(1, 200) : 0,
            (Condition)random.Next((int)Condition.IfNewer + 1),
            (ulong)random.Next(10));
        return new(
            (OperationKind)random.Next((int)OperationKind.Scan + 1),
            random.Next(3) == 0 ? random.Next(60) : 0,
            random.Next(8),
            random.Next(6) == 0 ? random.Next(1, 20_000) : random.Next(1, 60),
            options with { IsMarked = random.Next(2) == 0 });
    }

    /// <summary>Applies the operation to the store and the model, and compares the results.</summary>
    internal void Run(EntryStore store, StoreModel model, long now)
    {
        WriteOptions options = Options with { ExpiresAt = Options.ExpiresAt == 0 ? 0 : now + Options.ExpiresAt };
        model.AdvanceTo(now);
        switch (Kind)
        {
            case OperationKind.Read:
                EntryInfo? known = model.Info(Name, now);
                store.Get(Name, now).ShouldBe(model.Read(Name, now));
                if (known is { } info) store.Info(Name, now).ShouldBe(info);
                break;
            case OperationKind.Write:
                store.Put(Name, Value, options, now).ShouldBe(model.Write(Name, Value, options, now));
                break;
            case OperationKind.WriteDraft:
                WriteUncommitted(store, in options, now).ShouldBe(model.Write(Name, Value, options, now));
                break;
            case OperationKind.Pin:
                PinEntry(store, now).ShouldBe(model.Read(Name, now));
                break;
            case OperationKind.Remove:
                store.Delete(Name, options, now).ShouldBe(model.Remove(Name, options, now));
                break;
            case OperationKind.Expire:
                store.Renew(Name, options, now).ShouldBe(model.Expire(Name, options, now));
                break;
            case OperationKind.RaiseWatermark:
                ulong version = options.Version / 3;
                store.RaiseWatermark(0, version);
                model.RaisedWatermark = Math.Max(model.RaisedWatermark, version);
                break;
            case OperationKind.Tick:
                store.RemoveExpired(now, Length);
                break;
            default:
                store.ScanAll(Length, now).Keys.ShouldBe(model.Keys(now), ignoreOrder: true);
                store.ScanAll(Length, now, withTombstones: true).Keys
                    .ShouldBe(model.Keys(now).Concat(model.Tombstones(now)), ignoreOrder: true);
                break;
        }

        store.GetWatermark(0)
            .ShouldBeInRange(model.RaisedWatermark, Math.Max(model.RaisedWatermark, model.ExpiredWatermark));
    }

    private WriteResult WriteUncommitted(EntryStore store, in WriteOptions options, long now)
    {
        store.BeginWrite(new EntryKey(Name.Bytes()), Length, now, out UncommittedEntry? begun)
            .ShouldBe(BeginWriteStatus.Started);
        using UncommittedEntry uncommitted = begun!;
        uncommitted.Append(Value.Bytes());
        return store.Write(uncommitted, in options, now);
    }

    private string? PinEntry(EntryStore store, long now)
    {
        if (!store.TryPin(new EntryKey(Name.Bytes()), now, out EntryPin? pinned)) return null;
        using EntryPin pin = pinned;
        return System.Text.Encoding.UTF8.GetString(pin.Bytes.ToArray());
    }
}
