using System.Runtime.CompilerServices;
using Pinyon.Messages;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Keyspaces;

/// <summary>A command that reads or writes only the keys that it names, and runs wherever those keys are.</summary>
internal sealed class DataCommand : Command
{
    /// <summary>Creates a command whose only key is its first argument, unless <c>Keys</c> is set.</summary>
    public DataCommand(string name, int arity, CommandFlags flags, string summary, DataHandler handler)
        : base(name, arity, flags, summary)
    {
        Handler = handler;
        Keys = KeyPositions.One;
    }

    public DataHandler Handler { get; }

    public DataRoute Route { get; init; }

    public TargetKey Target { get; init; }

    /// <summary>Whether the command needs only those members of its sources that the smallest source has.</summary>
    public bool IsIntersection { get; init; }

    /// <summary>Whether the reply can contain a stored value, and can therefore be large.</summary>
    public bool ReturnsValue
    {
        get => field || ReturnedItems is not null;
        init;
    }

    /// <summary>
    /// Returns the most items of a collection that a call returns: <see cref="long.MaxValue"/> for all, and a negated
    /// number if items can repeat. Null if the command returns no items.
    /// </summary>
    /// <remarks>The handler must call <see cref="Keyspace.CheckReplyLength"/> for each item.</remarks>
    public Func<CommandArguments, long>? ReturnedItems { get; init; }

    /// <summary>
    /// Whether the handler reads a value or counts as an access. If not, a snapshot for the command holds only
    /// metadata.
    /// </summary>
    public bool AccessesValue
    {
        get => field || ReturnsValue;
        init;
    }

    /// <summary>
    /// Returns whether a call leaves the same entries regardless of the previous ones, so that it may be resent if its
    /// reply is lost. Null if no call does.
    /// </summary>
    public Func<CommandArguments, bool>? IsPlainWrite { get; init; }

    /// <summary>Returns whether a call of a write command has the option <c>GET</c>. Null if it has none.</summary>
    public Func<CommandArguments, bool>? ReadsOldValue { get; init; }

    /// <summary>
    /// Returns the most bytes that a call copies to the heap for a value of the given length. Null if the call copies
    /// only the whole values that it returns.
    /// </summary>
    public Func<CommandArguments, long, long>? CopiedLength { get; init; }

    /// <summary>
    /// Whether the handler calls <see cref="Keyspace.Copy"/>, which reserves memory only in a buffer or a snapshot.
    /// </summary>
    public bool CopiesEntry { get; init; }

    /// <summary>
    /// Returns the handler for a call that needs more than the keys of the session's database, or null for any other
    /// call.
    /// </summary>
    public Func<CommandArguments, AsyncSessionHandler?>? SessionHandlerSelector { get; init; }

    /// <summary>
    /// Runs a valid call whose keys have several owners as commands on one key each, and returns its reply. Null if the
    /// command needs copies of the whole values.
    /// </summary>
    public Func<ItemMover, Task<ReadOnlyMemory<byte>>>? RunAcrossOwners { get; init; }

    /// <inheritdoc cref="SessionHandlerSelector"/>
    public AsyncSessionHandler? FindSessionHandler(in CommandArguments arguments) =>
        SessionHandlerSelector?.Invoke(arguments);

    public override RespPermissions GetPermissions(in CommandArguments arguments) =>
        ReadsOldValue?.Invoke(arguments) is true ? Permissions | RespPermissions.Read : Permissions;

    public ProcedureKind GetKind(in CommandArguments arguments)
    {
        if (!Has(CommandFlags.Write)) return ProcedureKind.ReadOnly;
        return IsPlainWrite?.Invoke(arguments) is true ? ProcedureKind.PlainWrite : ProcedureKind.Update;
    }

    /// <summary>Returns the number of key arguments of a call, including repeated keys. It can be 0.</summary>
    public int CountKeys(in CommandArguments arguments) => Keys.Count(arguments);

    /// <summary>Returns the numbers of the keys whose values a call can use, which omits the target.</summary>
    public Range GetSourceKeys(CommandArguments arguments) => Target switch
    {
        TargetKey.First => 1..CountKeys(arguments),
        TargetKey.Last => ..(CountKeys(arguments) - 1),
        _ => ..CountKeys(arguments),
    };

    /// <summary>Returns whether the memory that a call needs depends on more than its own size.</summary>
    public bool CopiesValues(in CommandArguments arguments) =>
        ReadsOldValue?.Invoke(arguments) ?? (CopiesEntry || CopiedLength is not null || ReturnsValue);

    /// <summary>Returns the error for a call with too many keys or a key that is too long, or null.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public string? FindKeyError(in CommandArguments arguments, RespOptions options)
    {
        bool isSmall = arguments.Count <= RespOptions.MinTransactionKeys
            && arguments.Encoded.Length <= CacheKey.MaxLength;
        return isSmall ? null : FindErrorInLargeCall(arguments, options);
    }

    private string? FindErrorInLargeCall(in CommandArguments arguments, RespOptions options)
    {
        int count = CountKeys(arguments);
        if (count > options.MaxTransactionKeys && !CanSplit(arguments))
        {
            return KeyspaceErrors.TooManyKeys(options.MaxTransactionKeys);
        }

        if (arguments.Encoded.Length <= CacheKey.MaxLength) return null;
        for (int i = 0; i < count; i++)
        {
            if (GetKey(arguments, i).Length > CacheKey.MaxLength) return KeyspaceErrors.KeyTooLong;
        }

        return null;
    }

    /// <summary>Returns the key with the given number, counted from 0 among the keys of a call.</summary>
    public ReadOnlySpan<byte> GetKey(scoped in CommandArguments call, int number) => Keys.GetKey(call, number);

    /// <summary>Returns copies of the keys of a call for which <see cref="FindKeyError"/> returned null.</summary>
    public CacheKey[] GetKeys(CommandArguments arguments)
    {
        var keys = new CacheKey[CountKeys(arguments)];
        for (int i = 0; i < keys.Length; i++) keys[i] = new CacheKey(GetKey(arguments, i).ToArray());
        return keys;
    }

    // An MSET without its last value is not split, because only its handler writes the error.
    private bool CanSplit(CommandArguments arguments) =>
        Route is DataRoute.MultiSet ? arguments.Count % 2 == 1 : Route is not DataRoute.Procedure;
}

/// <summary>
/// Executes a <see cref="DataCommand"/> and writes exactly one reply. The handler runs while the command's keys are
/// locked, possibly on another node than the client's, so it must not block or use any other state.
/// </summary>
internal delegate void DataHandler(CommandArguments arguments, Keyspace keyspace, RespWriter reply);

/// <summary>The way in which a <see cref="DataCommand"/> reaches the owners of its keys.</summary>
internal enum DataRoute : byte
{
    /// <summary>As one procedure, or by snapshot execution if the keys have several owners.</summary>
    Procedure,

    /// <summary>As a typed read.</summary>
    Get,

    /// <summary>As a typed write, if <see cref="SetOptions.TryParsePlain"/> accepts the arguments.</summary>
    Set,

    /// <summary>Split by slot if necessary. The reply is an array of the values.</summary>
    MultiGet,

    /// <summary>Split by slot if necessary. The keys alternate with values.</summary>
    MultiSet,

    /// <summary>Split by slot if necessary. The reply is the number of removed entries.</summary>
    Delete,

    /// <summary>Split by slot if necessary. The reply is the sum of the slots' replies.</summary>
    Count,
}
