using System.Collections.Concurrent;
using System.Net;
using System.Text;

namespace Pinyon.Cluster.Tests;

/// <summary>Gets, sets and deletes at a steady rate, whatever becomes of those before.</summary>
/// <param name="nodes">The nodes that are asked, in turn.</param>
/// <param name="perSecond">Requests a second.</param>
internal sealed class SteadyLoad(IReadOnlyList<ServerNode> nodes, int perSecond) : IDisposable
{
    /// <summary>A prime, so that each key meets every node and operation.</summary>
    private const int Keys = 997;

    private static readonly TimeProvider Time = TimeProvider.System;

    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(10);

    private readonly HttpClient _client = new(NodeConnections.To(nodes)) { Timeout = TimeSpan.FromSeconds(10) };
    private readonly ConcurrentQueue<Sample> _samples = [];
    private readonly ConcurrentDictionary<string, bool> _kept = [];
    private readonly long _began = Time.GetTimestamp();
    private TaskCompletionSource _underWay = new();

    /// <summary>Keys that were set once, and acknowledged.</summary>
    public IEnumerable<string> Kept => _kept.Keys;

    /// <summary>Completes when the present run has had the answers of a second.</summary>
    public Task UnderWay => _underWay.Task;

    public void Dispose() => _client.Dispose();

    /// <summary>Asks until the time is over, and waits for all answers.</summary>
    public Task<Report> RunAsync(TimeSpan time) => RunWhileAsync(elapsed => elapsed < time);

    /// <summary>Asks during a change and for the second of a lease after it, and waits for all answers.</summary>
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
        List<Task> requests = [];
        long start = Time.GetTimestamp();
        _samples.Clear();
        _underWay = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        for (int sent = 0; goesOn(Time.GetElapsedTime(start));)
        {
            int due = (int)(Time.GetElapsedTime(start).TotalSeconds * perSecond);
            while (sent < due) requests.Add(AskAsync(sent++));
            await Task.Delay(Step, Time, TestContext.Current.CancellationToken);
        }

        await Task.WhenAll(requests);
        return new Report([.. _samples.OrderBy(sample => sample.Took)]);
    }

    private async Task AskAsync(int number)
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
        if (answer.IsSuccessStatusCode) _kept[key] = true;
        return answer;
    }

    /// <param name="Took">From sending to the whole answer.</param>
    /// <param name="Fault">Why it failed; null = it did not.</param>
    internal sealed record Sample(TimeSpan Took, string? Fault);

    /// <summary>What became of the requests of a run.</summary>
    /// <param name="Samples">From the fastest to the slowest.</param>
    internal sealed record Report(IReadOnlyList<Sample> Samples)
    {
        public IEnumerable<Sample> Failed => Samples.Where(sample => sample.Fault is not null);

        public override string ToString() =>
            $"{Samples.Count} requests, {Failed.Count()} failed; "
            + string.Join(", ", new[] { 50, 99, 99.9 }.Select(part => $"p{part} {At(part):0.0} ms"))
            + $", longest {Samples[^1].Took.TotalMilliseconds:0} ms"
            + string.Concat(Failed.GroupBy(sample => sample.Fault).Take(5)
                .Select(group => $"\n  {group.Count()} × {group.Key}"));

        private double At(double percent) =>
            Samples[(int)(percent / 100 * (Samples.Count - 1))].Took.TotalMilliseconds;
    }
}
