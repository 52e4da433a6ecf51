using System.Collections.Concurrent;
using System.Net;
using System.Text;

namespace Pinyon.Cluster.Tests;

/// <summary>Sends gets, sets and deletes at a constant rate, without waiting for earlier responses.</summary>
/// <param name="nodes">The nodes that receive the requests, in round-robin order.</param>
/// <param name="perSecond">The number of requests per second.</param>
internal sealed class SteadyLoad(IReadOnlyList<ServerNode> nodes, int perSecond) : IDisposable
{
    /// <summary>A prime, so that each key meets every node and operation.</summary>
    private const int Keys = 997;

    private static readonly TimeProvider Time = TimeProvider.System;

    private readonly HttpClient _client = new(NodeConnections.To(nodes)) { Timeout = TimeSpan.FromSeconds(10) };
    private readonly ConcurrentQueue<Sample> _samples = [];
    private readonly ConcurrentDictionary<string, bool> _acknowledged = [];
    private readonly long _began = Time.GetTimestamp();
    private TaskCompletionSource _underWay = new();

    /// <summary>Keys that were set once, and acknowledged.</summary>
    public IEnumerable<string> AcknowledgedKeys => _acknowledged.Keys;

    /// <summary>Completes when the current run has received one second's worth of responses.</summary>
    public Task UnderWay => _underWay.Task;

    public void Dispose() => _client.Dispose();

    /// <summary>Sends requests for the given time, and waits for all responses.</summary>
    public Task<Report> RunAsync(TimeSpan time) => RunWhileAsync(elapsed => elapsed < time);

    /// <summary>
    /// Sends requests during a change and for one more second (a read lease), and waits for all responses.
    /// </summary>
    public async Task<Report> RunDuringAsync(Func<Task> change)
    {
        Task changing = ChangeAsync();
        Report report = await RunWhileAsync(_ => !changing.IsCompleted);
        await changing;
        return report;

        async Task ChangeAsync()
        {
            await change();
            await Task.Delay(TimeSpan.FromSeconds(1), Time, TestContext.Current.CancellationToken);
        }
    }

    private async Task<Report> RunWhileAsync(Func<TimeSpan, bool> goesOn)
    {
        _samples.Clear();
        _underWay = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await RequestPacer.RunAsync(perSecond, goesOn, RequestAsync);
        return new Report([.. _samples.OrderBy(sample => sample.Took)]);
    }

    private async Task RequestAsync(int number)
    {
        Uri node = nodes[number % nodes.Count].Http;
        string key = $"steady-{number % Keys}";
        long start = Time.GetTimestamp();
        string? fault = null;
        try
        {
            using HttpResponseMessage answer = await ((number / nodes.Count % 10) switch
            {
                < 6 => _client.GetAsync(new Uri(node, key)),
                < 8 => SetAsync(node, key),
                8 => KeepAsync(node, $"kept-{Time.GetElapsedTime(_began).Ticks}-{number}"),
                _ => _client.DeleteAsync(new Uri(node, key)),
            });
            bool isGood = answer.StatusCode is HttpStatusCode.OK or HttpStatusCode.NotFound;
            fault = isGood ? null : $"{(int)answer.StatusCode} {await answer.Content.ReadAsStringAsync()}".Trim();
        }
        catch (Exception exception) when (exception is HttpRequestException or OperationCanceledException)
        {
            fault = exception.Message;
        }

        _samples.Enqueue(new Sample(Time.GetElapsedTime(start), fault));
        if (_samples.Count >= perSecond) _underWay.TrySetResult();
    }

    private Task<HttpResponseMessage> SetAsync(Uri node, string key) =>
        _client.PostAsync(node, new ByteArrayContent(Encoding.UTF8.GetBytes($$"""{"{{key}}": "{{key}}"}""")));

    private async Task<HttpResponseMessage> KeepAsync(Uri node, string key)
    {
        HttpResponseMessage answer = await SetAsync(node, key);
        if (answer.IsSuccessStatusCode) _acknowledged[key] = true;
        return answer;
    }

    /// <summary>The result of one request.</summary>
    /// <param name="Took">The time from sending the request to receiving the whole response.</param>
    /// <param name="Error">The reason for the failure, or null on success.</param>
    internal sealed record Sample(TimeSpan Took, string? Error);

    /// <summary>The results of a run.</summary>
    /// <param name="Samples">The requests, from fastest to slowest.</param>
    internal sealed record Report(IReadOnlyList<Sample> Samples)
    {
        public IEnumerable<Sample> Failed => Samples.Where(sample => sample.Error is not null);

        public override string ToString() =>
            $"{Samples.Count} requests, {Failed.Count()} failed; "
            + string.Join(", ", new[] { 50, 99, 99.9 }.Select(part => $"p{part} {At(part):0.0} ms"))
            + $", longest {Samples[^1].Took.TotalMilliseconds:0} ms"
            + string.Concat(Failed.GroupBy(sample => sample.Error).Take(5)
                .Select(group => $"\n  {group.Count()} × {group.Key}"));

        private double At(double percent) =>
            Samples[(int)(percent / 100 * (Samples.Count - 1))].Took.TotalMilliseconds;
    }
}
