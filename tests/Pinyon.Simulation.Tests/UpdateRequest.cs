using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>Sends one update for a simulated client and records it in the history.</summary>
internal sealed class UpdateRequest(
    SimulatedClient client, World world, HistoryRecorder history, SimulatedNode node, string key)
{
    // Deltas are large and random so that no two sums in a history are equal: a value identifies all of its increments.
    private const long MinDelta = 1L << 30;
    private const long MaxDelta = 1L << 50;

    private const int MaxTimeToLive = 400;

    private CacheGroup Group => node.Group;

    public Task SendAsync(Updates updates) => (updates, world.Random.NextDouble()) switch
    {
        (Updates.Expiring, < 0.6) => ExpireAsync(),
        (_, < 0.2) => GetAndSetAsync(),
        (not Updates.Expiring, < 0.35) => GetAndRemoveAsync(),
        (Updates.Counting, _) => IncrementAsync(),
        (Updates.Appending, _) when world.MayAppend(key) => AppendAsync(),
        _ => GetAndSetAsync(),
    };

    private Task IncrementAsync()
    {
        long delta = world.Random.NextInt64(MinDelta, MaxDelta);
        Operation add = client.Begin(node, OperationKind.Increment) with { Argument = delta };
        return SendAsync(add, async () => add with { Value = await Group.IncrementAsync(key, delta) });
    }

    private Task AppendAsync()
    {
        long digits = world.NextValue();
        Operation append = client.Begin(node, OperationKind.Append) with { Argument = digits };
        return SendAsync(append, async () =>
            append with { Length = $"{await CallAsync(append)}{digits}".Length });
    }

    private Task GetAndSetAsync()
    {
        long value = world.NextValue();
        Operation swap = client.Begin(node, OperationKind.GetAndSet, value);
        return SendAsync(swap, async () => swap with { Before = await CallAsync(swap) });
    }

    private Task GetAndRemoveAsync()
    {
        Operation take = client.Begin(node, OperationKind.GetAndRemove);
        return SendAsync(take, async () => take with { Before = await CallAsync(take) });
    }

    private Task ExpireAsync()
    {
        long life = world.Random.Next(1, MaxTimeToLive);
        Operation expire = client.Begin(node, OperationKind.Expire) with { Argument = life };
        return SendAsync(expire, async () =>
            (await Group.ChangeExpirationAsync(key, new() { TimeToLive = TimeSpan.FromMilliseconds(life) })).IsStored
                ? expire
                : expire with { Outcome = OperationOutcome.Failed });
    }

    private async Task SendAsync(Operation update, Func<Task<Operation>> send)
    {
        try
        {
            Operation answered = await send();
            Operation ended = client.Ended(answered, error: null);
            history.Add(key, ended.IsCertain ? ended with { Outcome = answered.Outcome } : ended);
        }
        catch (CacheException error)
        {
            history.Add(key, client.Ended(update, error));
        }
    }

    // Applies an update in a transaction, as Redis commands do, and returns the key's previous value.
    private async Task<long?> CallAsync(Operation update)
    {
        byte[] argument = SimulatedProcedure.CreateArgument(update, [key]);
        var call = new ProcedureCall(SimulatedProcedure.Name, ProcedureKind.Update, [new CacheKey(key)], argument);
        ItemOutcome outcome = await Group.Api.CallAsync(call);
        if (outcome.Error is { } error) throw error;
        outcome.IsExecuted.ShouldBeTrue();
        return SimulatedProcedure.ParseResult(outcome.Value.Span)[0];
    }
}
