using System.Diagnostics;
using Pinyon.Diagnostics;
using Pinyon.Values;

namespace Pinyon.Loading;

/// <summary>
/// Invokes a group's user-supplied loader on the loader threads, and converts exceptions and invalid results into
/// failed <see cref="LoadResult"/> values.
/// </summary>
internal sealed class LoaderInvoker(
    GroupOptions options, RequestLog log, LoadFailureLog failures, BackgroundTasks tasks, MonotonicTime time)
{
    /// <summary>Each load can need two threads: one for the loader, and one for its cancellation.</summary>
    private const int ThreadsPerLoad = 2;

    private readonly LoadContext _loadContext = new(options.ShortName, isRefresh: false);
    private readonly LoadContext _refreshContext = new(options.ShortName, isRefresh: true);

    /// <summary>The scheduler on which the loader, its continuations and its cancellation callbacks run.</summary>
    public TaskScheduler Scheduler { get; } = options.LoadScheduler
        ?? new DedicatedThreadScheduler("Pinyon loads", ThreadsPerLoad * options.MaxConcurrentLoads);

    public TimeSpan Timeout => options.LoadTimeout;

    /// <summary>The owner of the tasks that complete a load.</summary>
    public BackgroundTasks Tasks => tasks;

    /// <summary>Adds or removes the threads for a number of loads that run beyond the limit.</summary>
    public void ChangeCapacity(int loads) =>
        (Scheduler as DedicatedThreadScheduler)?.ChangeMaxThreads(ThreadsPerLoad * loads);

    /// <summary>
    /// Starts the loader on a loader thread, in a context that has only <paramref name="trace"/> and
    /// <paramref name="lender"/>. That thread gets the keys from <paramref name="takeFlights"/>.
    /// </summary>
    /// <returns>
    /// An outer task that completes when the loader no longer occupies that thread, because it has returned or is
    /// awaiting. The inner task provides one result per key, in the same order.
    /// </returns>
    /// <exception cref="TaskSchedulerException">No thread could be started.</exception>
    public Task<Task<LoadResult[]>> StartAsync(
        Func<IReadOnlyList<Flight>> takeFlights,
        LoadPurpose purpose,
        Activity? trace,
        PermitLender lender,
        CancellationToken cancellationToken)
    {
        return Task.Factory.StartNew(
            () => ConfirmOrCallAsync(takeFlights(), CallAsync),
            CancellationToken.None,
            TaskCreationOptions.DenyChildAttach | TaskCreationOptions.LongRunning,
            Scheduler);

        Task<LoadResult[]> CallAsync(IReadOnlyList<Flight> flights) =>
            InvokeAsync(flights, CreateContext(flights, purpose), trace, lender, cancellationToken);
    }

    /// <summary>
    /// Cancels a loader invocation on a loader thread without waiting, because the user's cancellation callbacks can
    /// throw or block.
    /// </summary>
    public void Cancel(CancellationTokenSource cancellation) => tasks.Observe(Task.Factory.StartNew(
        () =>
        {
            try
            {
                cancellation.Cancel();
            }
            catch (Exception)
            {
                // Ignore exceptions from the loader's cancellation callbacks, because no caller is waiting for this
                // load any more.
            }
        },
        CancellationToken.None,
        TaskCreationOptions.DenyChildAttach,
        Scheduler));

    private LoadContext CreateContext(IReadOnlyList<Flight> flights, LoadPurpose purpose)
    {
        LoadContext context = purpose is LoadPurpose.Refresh ? _refreshContext : _loadContext;
        if (options.ReportsProgress) context = context with { ReportProgress = flights[0].Call!.RestartTimeout };
        return flights is [{ Validator: { } validator }] && !LoadResult.IsLocalValidator(validator)
            ? context with { Validator = validator }
            : context;
    }

    // Calls the loader only for the keys whose expired values the group cannot confirm.
    private async Task<LoadResult[]> ConfirmOrCallAsync(
        IReadOnlyList<Flight> flights, Func<IReadOnlyList<Flight>, Task<LoadResult[]>> call)
    {
        bool mayConfirm = options.ConfirmValue is not null && flights.Any(static each => each.Validator is not null);
        if (!mayConfirm) return await call(flights);

        LoadResult?[] results = await Task.WhenAll(flights.Select(flight => options.ConfirmValue!(flight.Validator)));
        Flight[] rest = [.. flights.Where((_, index) => results[index] is null)];
        TimeSpan confirmedAt = time.PreciseNow;
        Queue<LoadResult> loaded = new(rest.Length == 0 ? [] : await call(rest));

        // A lifetime counts from the end of this call.
        TimeSpan elapsed = time.PreciseNow - confirmedAt;
        return Array.ConvertAll(results, result => result is { TimeToLive: { } life }
            ? result with { TimeToLive = life > elapsed ? life - elapsed : TimeSpan.Zero }
            : loaded.Dequeue());
    }

    private async Task<LoadResult[]> InvokeAsync(
        IReadOnlyList<Flight> flights,
        LoadContext context,
        Activity? trace,
        PermitLender lender,
        CancellationToken cancellationToken)
    {
        using Activity? ownTrace = LoaderContext.Enter(trace);
        LoadResult[] results;
        try
        {
            // Do not call the loader if the load was cancelled while it was waiting for a thread.
            cancellationToken.ThrowIfCancellationRequested();
            lender.Enter();
            if (log.IsEnabled)
            {
                foreach (Flight flight in flights) log.LogLoad(options.Name, flight.Key.Bytes.Span);
            }

            using var guard = GuardedLoad.Begin(options);
            results = options.Loader is { } loader && flights.Count == 1
                ? [Validate(await loader(flights[0].Key, context, cancellationToken), context)]
                : ValidateBatch(
                    flights,
                    context,
                    await options.BatchLoader!([.. flights.Select(flight => flight.Key)], context, cancellationToken));
            guard?.ThrowIfRefused();
        }
        catch (Exception exception)
        {
            results = FailAll(flights, ExceptionText.GetMessage(exception), exception);
        }

        // Do not log the failure of a cancelled load, which is normally caused by the cancellation.
        LoadResult? failure = Array.Find(results, static result => result.Status is LoadStatus.Failed);
        if (failure is not null && !cancellationToken.IsCancellationRequested)
        {
            failures.Record(failure.Message, failure.Error);
        }

        return results;
    }

    // Validates a batch loader's results, and enumerates its list only once. The list is user code, so its Count can
    // differ from the number of items that it yields.
    private static LoadResult[] ValidateBatch(
        IReadOnlyList<Flight> flights, LoadContext context, IReadOnlyList<LoadResult>? returned)
    {
        LoadResult[] results = [.. (returned ?? []).Take(flights.Count + 1).Select(each => Validate(each, context))];
        return results.Length == flights.Count && returned!.Count == flights.Count
            ? results
            : FailAll(
                flights, $"The loader must return one result per key: {flights.Count}, not {returned?.Count ?? 0}.");
    }

    // Validates a loader's result and returns a failure if it is invalid. The tag list is copied first, so that the
    // user cannot modify it after validation.
    private static LoadResult Validate(LoadResult? result, LoadContext context)
    {
        if (result is null) return LoadResult.Failed("The loader returned null.");
        if (result.Status is LoadStatus.NotModified && context.Validator is null)
        {
            return LoadResult.Failed("The loader returned NotModified, although its context had no validator.");
        }

        if (result.Tags is { } tags) result = result with { Tags = [.. tags] };
        return LoadResultValidator.Validate(result) is { } error ? LoadResult.Failed(error) : result;
    }

    /// <summary>
    /// Returns one failed result with <paramref name="message"/> for each load in <paramref name="flights"/>.
    /// </summary>
    public static LoadResult[] FailAll(IReadOnlyList<Flight> flights, string message, Exception? error = null)
    {
        LoadResult failed = LoadResult.Failed(message) with { Error = error };
        return [.. flights.Select(_ => failed)];
    }
}
