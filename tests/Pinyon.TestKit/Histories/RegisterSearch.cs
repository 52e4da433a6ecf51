namespace Pinyon.TestKit.Histories;

/// <summary>Decides whether the operations of one key are a linearizable history of a register.</summary>
internal sealed class RegisterSearch
{
    // A history is linearizable (Herlihy and Wing 1990) if every operation appears to take effect at one instant
    // between its start and its end. The search tries all orders that real time allows (Wing and Gong 1993): the next
    // operation may be any that started before the earliest end of the remaining ones. The search memoizes each pair of
    // applied operations and register value, and expands each pair only once (Lowe 2017).
    //
    // * A get that returned the register's value changes nothing, so it is applied as early as possible, and only
    //   writes branch. The exception is a get that would exclude a disputed write which other gets may need.
    // * A write with an unknown outcome may take effect at any time after its start, or never. It is tried only if a
    //   get that returns its value may follow directly. Deletes with an unknown outcome are interchangeable if they may
    //   take effect equally late.
    // * Known versions increase in the order of the writes, and a value has only one version.
    // * If entries may be lost, a get that missed is ignored. An entry that one node lost may still be read at another.
    // * A load is an optional write at the instant at which it started. In a group with a loader a miss proves nothing,
    //   so such histories are checked like those that may lose entries.
    // * An update is an atomic read and write. The result of an increment or an append depends on its position in the
    //   order, so a write with an unknown outcome is also tried before each one that may follow directly. If entries
    //   may be lost, an update may miss at any time, like a get.
    // * The operations of a pipeline overlap in time, but take effect in the order of their starts.
    //
    // The search is sound and complete for sets with unique values that take effect at most once. A write that was
    // retried and applied twice is reported if another write was observed in between.

    /// <summary>
    /// The number of states after which the search gives up. Tests use histories that need far fewer.
    /// </summary>
    private const int MaxStates = 2_000_000;

    private readonly Operation[] _operations;
    private readonly bool _mayLose;
    private readonly Dictionary<long, ulong> _versions = [];
    private readonly bool _versionsAgree;

    public RegisterSearch(IEnumerable<Operation> operations, bool mayLose)
    {
        _mayLose = mayLose;
        _operations = [.. operations
            .Where(operation => IsInformative(operation, mayLose))
            .OrderBy(operation => operation.Start.Order)];
        _versionsAgree = _operations.All(LearnVersion);
    }

    public bool FindsAnOrder()
    {
        var start = new RegisterState(new OperationSet(_operations.Length), null)
        {
            Missing = _operations.Count(operation => operation.IsCertain),
        };
        HashSet<RegisterState> known = [start];
        var open = new Stack<RegisterState>(known);
        while (_versionsAgree && open.TryPop(out RegisterState state))
        {
            state = TakeGets(state);
            if (state.Missing == 0)
            {
                return true;
            }

            IEnumerable<RegisterState> gets = GetsOf(state).Select(get => After(state, get, state.Value));
            foreach (RegisterState after in WritesOf(state).Concat(gets).Reverse())
            {
                if (known.Add(after))
                {
                    open.Push(after);
                }
            }

            if (known.Count > MaxStates)
            {
                throw new InvalidOperationException($"Undecided after {MaxStates} states; make the history smaller.");
            }
        }

        return false;
    }

    private static bool IsGet(Operation operation) => operation.Kind is OperationKind.Get;

    private static bool IsInformative(Operation operation, bool mayLose) => IsGet(operation)
        ? operation.Outcome is OperationOutcome.Acknowledged && (operation.Value is not null || !mayLose)
        : operation.Outcome is not OperationOutcome.Failed && operation.Kind is not OperationKind.Expire;

    private bool LearnVersion(Operation operation) =>
        operation.Value is not { } value || operation.Version == 0
        || _versions.TryAdd(value, operation.Version) || _versions[value] == operation.Version;

    private ulong VersionOf(Operation write) =>
        write.IsRelative && !write.IsCertain ? 0
        : write.Value is { } value ? _versions.GetValueOrDefault(value)
        : write.Version;

    private RegisterState TakeGets(RegisterState state)
    {
        while (true)
        {
            int[] gets = [.. GetsOf(state).Where(get => !ShutsOut(state, _operations[get]))];
            if (gets.Length == 0)
            {
                return state;
            }

            state = gets.Aggregate(state, (before, get) => After(before, get, before.Value));
        }
    }

    /// <summary>Returns the gets that may come next and that returned the register's current value.</summary>
    private IEnumerable<int> GetsOf(RegisterState state) => NextOf(state).Where(next =>
        IsGet(_operations[next]) && _operations[next].Value == state.Value);

    /// <summary>
    /// Returns whether applying <paramref name="get"/> now would exclude a later operation: a disputed write, the loss
    /// of the entry in a change, or a load after which the get's value may be written again.
    /// </summary>
    private bool ShutsOut(RegisterState state, Operation get) => NextOf(state).Any(next =>
        _operations[next] is { IsWrite: true } or { Kind: OperationKind.Change }
        && _operations[next] is var write
        && write.Latest < get.Start.Order && state.LastStart <= write.Latest
        && (write is { DisputedUntil: > 0 } or { Kind: OperationKind.Change }
            || Array.Exists(_operations, again => again.Value == get.Value && again.DisputedUntil > get.Start.Order)));

    /// <summary>
    /// Returns the operations that may come next: those that started before any remaining operation ended.
    /// </summary>
    private IEnumerable<int> NextOf(RegisterState state)
    {
        long firstEnd = long.MaxValue;
        for (int i = state.First; i < _operations.Length && _operations[i].Start.Order <= firstEnd; i++)
        {
            if (!state.Done.Contains(i))
            {
                firstEnd = _operations[i].IsCertain ? Math.Min(firstEnd, _operations[i].Latest) : firstEnd;
                if (!WaitsInPipeline(state, i)) yield return i;
            }
        }
    }

    private bool WaitsInPipeline(RegisterState state, int next)
    {
        for (int i = state.First; i < next && _operations[next].Pipeline != 0; i++)
        {
            if (!state.Done.Contains(i) && _operations[i].PrecedesInPipeline(_operations[next])) return true;
        }

        return false;
    }

    private IEnumerable<RegisterState> WritesOf(RegisterState state)
    {
        int[] next = [.. NextOf(state)];
        HashSet<long?> wanted = [.. next.Select(i => _operations[i]).Select(WantedBy)];
        bool isAnyWanted = next.Any(i => _operations[i].IsRelative && !IsTellingBefore(_operations[i]));
        HashSet<(long? Value, long Latest)> offered = [];
        return
            from write in next
            where Allows(state, _operations[write])
            from value in ValuesAfter(state.Value, _operations[write])
            where _operations[write].IsCertain
                || ((isAnyWanted || wanted.Contains(value)) && offered.Add((value, _operations[write].Latest)))
            select After(state, write, value);
    }

    private static bool IsTellingBefore(Operation operation) =>
        operation is { IsCertain: true, Kind: OperationKind.Increment };

    /// <summary>
    /// Returns the value that an operation must find. If that value is unknown, returns 0, which no register holds.
    /// </summary>
    private static long? WantedBy(Operation operation) => operation.HasFoundValue ? operation.Found : 0;

    /// <summary>Returns the values that the register may hold after a write.</summary>
    private IEnumerable<long?> ValuesAfter(long? value, Operation write)
    {
        if (write.IsRelative)
        {
            long?[] before = _mayLose && value is not null ? [value, null] : [value];
            return before.Select(write.Applied).Where(write.MayHaveMade).Select(after => (long?)after);
        }

        bool isSeen = write is { IsUpdate: true, IsCertain: true };
        return !isSeen || write.Before == value || (_mayLose && write.Before is null) ? [write.Value] : [];
    }

    private bool Allows(RegisterState state, Operation next)
    {
        ulong version = VersionOf(next);
        return next.IsWrite && state.LastStart <= next.Latest && (version == 0 || version > state.Version);
    }

    private RegisterState After(RegisterState state, int next, long? value)
    {
        Operation operation = _operations[next];
        OperationSet done = state.Done.With(next);
        int first = state.First;
        while (first < _operations.Length && done.Contains(first))
        {
            first++;
        }

        return new RegisterState(done, value)
        {
            Missing = state.Missing - (operation.IsCertain ? 1 : 0),
            Version = Math.Max(state.Version, VersionOf(operation)),
            LastStart = Math.Max(state.LastStart, operation.Start.Order),
            First = first,
        };
    }
}
