using System.Net;
using System.Text.Json;
using Pinyon.TestKit.Histories;

namespace Pinyon.Cluster.Tests;

/// <summary>Reads, sets and deletes the same few keys as all other clients, and records the results.</summary>
/// <param name="number">Its number among the clients, below 1000; also its seed.</param>
/// <param name="cluster">The nodes by address.</param>
/// <param name="nodes">The nodes that it uses.</param>
/// <param name="history">Records the results.</param>
internal sealed class HotKeysClient(
    int number, LocalCluster cluster, IReadOnlyList<ServerNode> nodes, HistoryRecorder history)
{
    /// <summary>The keys, shared by all clients.</summary>
    public static readonly IReadOnlyList<string> Keys = ["hot-1", "hot-2", "hot-3", "hot-4"];

    private readonly Random _random = new(number);
    private long _values;

    /// <summary>Records that any key may have changed its owner between <paramref name="start"/> and now.</summary>
    public static void RecordChange(HistoryRecorder history, string cause, Moment start)
    {
        foreach (string key in Keys)
        {
            history.Add(key, new Operation
            {
                Client = cause,
                Kind = OperationKind.Change,
                Start = start,
                End = history.Now(),
                Outcome = OperationOutcome.Unknown,
            });
        }
    }

    /// <summary>Sends the requests.</summary>
    /// <param name="operations">The number of requests.</param>
    /// <param name="onResponse">Called for each response as it arrives.</param>
    public async Task RunAsync(int operations, Action<Operation> onResponse)
    {
        for (int i = 0; i < operations; i++)
        {
            ServerNode node = nodes[_random.Next(nodes.Count)];
            string key = Keys[_random.Next(Keys.Count)];
            Operation operation = await RequestAsync(node, key);
            history.Add(key, operation);
            onResponse(operation);
        }
    }

    private Task<Operation> RequestAsync(ServerNode node, string key)
    {
        // Unique among all clients.
        long value = (1000L * ++_values) + number;
        return _random.NextDouble() switch
        {
            < 0.65 => CallAsync(node, OperationKind.Get, null, () => cluster.GetAsync(node, key)),
            < 0.90 => CallAsync(
                node, OperationKind.Set, value, () => cluster.PostAsync(node, $$"""{"{{key}}": {{value}}}""")),
            _ => CallAsync(node, OperationKind.Delete, null, () => cluster.DeleteAsync(node, key)),
        };
    }

    private async Task<Operation> CallAsync(
        ServerNode node, OperationKind kind, long? value, Func<Task<HttpResponseMessage>> call)
    {
        Moment start = history.Now();
        using HttpResponseMessage answer = await call();
        bool isDone = answer.StatusCode is HttpStatusCode.OK
            || (kind is OperationKind.Get && answer.StatusCode is HttpStatusCode.NotFound);
        return new Operation
        {
            Client = $"client {number} via {node.Name}",
            Kind = kind,
            Value = kind is OperationKind.Get ? await SeenAsync(answer) : value,
            Start = start,
            End = history.Now(),
            Outcome = isDone ? OperationOutcome.Acknowledged : OperationOutcome.Unknown,
        };
    }

    private static async Task<long?> SeenAsync(HttpResponseMessage answer)
    {
        if (answer.StatusCode is not HttpStatusCode.OK)
        {
            return null;
        }

        string text = await answer.Content.ReadAsStringAsync(TestContext.Current.CancellationToken);
        return JsonSerializer.Deserialize<Dictionary<string, long>>(text)!.Single().Value;
    }
}
