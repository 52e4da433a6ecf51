using System.Collections.Concurrent;

namespace Pinyon.Resp.Tests.Harness;

/// <summary>
/// Runs concurrent bank transfers, list appends and moves, and checks that they are serializable. It knows only the
/// Redis protocol, so it can check any server. Any error reply fails the check.
/// </summary>
/// <remarks>
/// A transfer appends its ID to a list of each of its two accounts. Those lists and each client's own order must have
/// no cycle. Source: Kingsbury and Alvaro, "Elle: Inferring Isolation Anomalies from Experimental Observations", 2020.
/// </remarks>
internal sealed class SerializabilityChecker(int seed)
{
    private const int Accounts = 6;
    private const int Members = 8;

    /// <summary>The script has tabs in place of spaces, so that it is one argument.</summary>
    private static readonly string TransferScript = """
        for i, sign in ipairs({-1, 1}) do
            local key = 'account' .. ARGV[i]
            redis.call('set', key, redis.call('get', key) + sign * ARGV[3])
            redis.call('rpush', 'log' .. ARGV[i], ARGV[4])
        end
        """.Replace(' ', '\t');

    private readonly ConcurrentDictionary<string, Transfer> _transfers = new();
    private long _counted;
    private long _collected;

    public int TransferCount => _transfers.Count;

    private static IEnumerable<int> AllAccounts => Enumerable.Range(0, Accounts);

    /// <summary>Runs at least <paramref name="steps"/> on each connection, and more until a task completes.</summary>
    public async Task RunAsync(SendCommands[] clients, int steps, Func<Task> meanwhile)
    {
        SendCommands[] strict = Array.ConvertAll(clients, FailOnErrors);
        await strict[0]([.. AllAccounts.Select(account => $"SET account{account} 0")]);
        await strict[0]($"SADD set0 {string.Join(' ', Enumerable.Range(0, Members))}", "MSET pair0 0 pair1 0 pair2 0");
        Task other = meanwhile();
        await Task.WhenAll([other, .. strict.Select(RunClientAsync)]);
        await CheckFinalStateAsync(strict[0]);

        async Task RunClientAsync(SendCommands send, int client)
        {
            var random = new Random((1_000 * seed) + client);
            for (int step = 0; step < steps || !other.IsCompleted; step++) await StepAsync(send, client, step, random);
        }
    }

    private static SendCommands FailOnErrors(SendCommands send) => async commands =>
    {
        RespReply[] replies = await send(commands);
        replies.Concat(replies[^1].Items).Where(static reply => reply.IsError).ShouldBeEmpty(commands[0]);
        return replies;
    };

    private static async Task<RespReply> ExecAsync(SendCommands send, params IEnumerable<string> commands) =>
        (await send(["MULTI", .. commands, "EXEC"]))[^1];

    private static async Task AuditAsync(SendCommands send)
    {
        RespReply balances = await ExecAsync(send, AllAccounts.Select(account => $"GET account{account}"));
        balances.Items.Sum(static balance => balance.Integer).ShouldBe(0, "the sum of all balances");
        balances = (await send($"MGET {string.Join(' ', AllAccounts.Select(account => $"account{account}"))}"))[0];
        balances.Items.Sum(static balance => balance.Integer).ShouldBe(0, "the sum of the balances in an MGET");
        RespReply sizes = await ExecAsync(send, "SCARD set0", "SCARD set1", "SCARD set2");
        sizes.Items.Sum(static size => size.Integer).ShouldBe(Members, "the members of all sets");
        (await send("SUNION set0 set1 set2"))[0].Items.Count.ShouldBe(Members, "the union of all sets");
    }

    // Once a read has seen a transaction's write, no later read sees a value that the transaction has replaced.
    private static async Task ReadPairAsync(SendCommands send, Random random)
    {
        long first = (await send($"GET pair{random.Next(3)}"))[0].Integer;
        (await send($"GET pair{random.Next(3)}"))[0].Integer.ShouldBeGreaterThanOrEqualTo(first, "a later read");
    }

    // Three keys that are only written together are always equal.
    private static async Task WriteAndReadTripleAsync(SendCommands send, int value)
    {
        await send(value % 3 == 0 ? "DEL all0 all1 all2" : $"MSET all0 {value} all1 {value} all2 {value}");
        (await send("MGET all0 all1 all2"))[0].Items.DistinctBy(static item => item.Raw).Count().ShouldBe(1, "values");
        (await send("EXISTS all0 all1 all2"))[0].Integer.ShouldBeOneOf(0, 3);
    }

    private static void ThrowIfCyclic(List<string[]> orders)
    {
        (string First, string Second)[] edges = [.. orders.SelectMany(static order => order.Zip(order.Skip(1)))];
        ILookup<string, string> successors = edges.ToLookup(static edge => edge.First, static edge => edge.Second);
        var predecessorCounts = edges.CountBy(static edge => edge.Second).ToDictionary();
        var ready = new Queue<string>(successors.Select(static each => each.Key).Except(predecessorCounts.Keys));
        while (ready.TryDequeue(out string? id))
        {
            foreach (string next in successors[id].Where(next => --predecessorCounts[next] == 0)) ready.Enqueue(next);
        }

        predecessorCounts.Count(static each => each.Value > 0).ShouldBe(0, "transfers that have no serial order");
    }

    private Task StepAsync(SendCommands send, int client, int step, Random random) => random.Next(14) switch
    {
        0 => AuditAsync(send),
        1 => ExecAsync(send, "INCR pair0", "INCR pair1", "INCR pair2"),
        2 or 3 => ReadPairAsync(send, random),
        4 => send($"SMOVE set{random.Next(3)} set{random.Next(3)} {random.Next(Members)}"),
        5 or 6 => CountAsync(send, collectsInto: client == 0 ? $"batch{step}" : null),
        7 or 8 => WriteAndReadTripleAsync(send, random.Next()),
        _ => TransferAsync(send, client, step, random),
    };

    private async Task CountAsync(SendCommands send, string? collectsInto)
    {
        await send("HINCRBY views page 1");
        Interlocked.Increment(ref _counted);
        if (collectsInto is null) return;
        _collected += (await send($"RENAME views {collectsInto}", $"HGET {collectsInto} page"))[1].Integer;
    }

    private async Task TransferAsync(SendCommands send, int client, int step, Random random)
    {
        int from = random.Next(Accounts);
        int to = (from + random.Next(1, Accounts)) % Accounts;
        int amount = random.Next(1, 100);
        string id = $"{client}-{step}";
        string[] appends = [$"RPUSH log{from} {id}", $"RPUSH log{to} {id}"];
        switch (random.Next(4))
        {
            case 0:
                await ExecAsync(send, [$"DECRBY account{from} {amount}", $"INCRBY account{to} {amount}", .. appends]);
                break;
            case 1:
                RespReply[] old = await send($"WATCH account{from} account{to}", $"MGET account{from} account{to}");
                string write = $"MSET account{from} {old[1].Items[0].Integer - amount} "
                    + $"account{to} {old[1].Items[1].Integer + amount}";
                if ((await ExecAsync(send, [.. appends, write])).IsNull) return;
                break;
            case 2:
                await send($"EVAL {TransferScript} 0 {from} {to} {amount} {id}");
                break;
            default:
                await ExecAsync(send, $"EVAL {TransferScript} 2 account{from} account{to} {from} {to} {amount} {id}");
                break;
        }

        _transfers[id] = new Transfer(id, client, step, from, to, amount);
    }

    private async Task CheckFinalStateAsync(SendCommands send)
    {
        await AuditAsync(send);
        await CountAsync(send, collectsInto: "last");
        _collected.ShouldBe(_counted, "the collected views");

        Transfer[] all = [.. _transfers.Values.OrderBy(static transfer => transfer.Step)];
        List<string[]> orders = [.. all.GroupBy(each => each.Client, each => each.Id).Select(Enumerable.ToArray)];
        foreach (int account in AllAccounts)
        {
            Transfer[] own = Array.FindAll(all, transfer => transfer.From == account || transfer.To == account);
            RespReply[] state = await send($"GET account{account}", $"LRANGE log{account} 0 -1");
            orders.Add([.. state[1].Items.Select(static id => id.Text)]);
            state[0].Integer.ShouldBe(own.Sum(each => each.To == account ? each.Amount : -each.Amount), "a balance");
            orders[^1].Order().ShouldBe(own.Select(static transfer => transfer.Id).Order(), "an account's list");
        }

        ThrowIfCyclic(orders);
    }

    private sealed record Transfer(string Id, int Client, int Step, int From, int To, int Amount);
}
