using System.Collections.Concurrent;
using System.Net;
using System.Text;

namespace Pinyon.TestKit.Processes;

/// <summary>The origin of the nodes' loaders: a server in the test process that counts its requests.</summary>
internal sealed class Origin : IAsyncDisposable
{
    private readonly HttpListener _listener = new();
    private readonly ConcurrentDictionary<string, int> _requestCounts = new(StringComparer.Ordinal);
    private readonly TaskCompletionSource _mayAnswer = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _firstRequest = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Task _serving;

    public Origin()
    {
        Address = $"http://127.0.0.1:{Ports.Next()}/";
        _listener.Prefixes.Add(Address);
        _listener.Start();
        _serving = ServeAsync();
    }

    /// <summary>The base URL, with a trailing slash.</summary>
    public string Address { get; }

    /// <summary>The time that the response takes if the path contains "slow".</summary>
    public TimeSpan SlowResponseTime { get; init; }

    /// <summary>Returns the length to which the value of a path is padded.</summary>
    public Func<string, int> GetLength { get; init; } = _ => 0;

    /// <summary>Completes when the first request has arrived.</summary>
    public Task FirstRequest => _firstRequest.Task;

    /// <summary>The number of requests for a path.</summary>
    public int CountOf(string path) => _requestCounts.GetValueOrDefault(path);

    /// <summary>Releases all responses, which are held until this call.</summary>
    public void Answer() => _mayAnswer.TrySetResult();

    public async ValueTask DisposeAsync()
    {
        Answer();
        _listener.Close();
        await _serving;
    }

    private async Task ServeAsync()
    {
        List<Task> answers = [];
        try
        {
            while (true) answers.Add(AnswerAsync(await _listener.GetContextAsync()));
        }
        catch (Exception exception) when (exception is HttpListenerException or ObjectDisposedException)
        {
            await Task.WhenAll(answers);
        }
    }

    // The value is the path; /missing/… does not exist.
    private async Task AnswerAsync(HttpListenerContext context)
    {
        string path = context.Request.RawUrl!;
        _requestCounts.AddOrUpdate(path, 1, (_, count) => count + 1);
        _firstRequest.TrySetResult();
        await _mayAnswer.Task;
        if (path.Contains("slow", StringComparison.Ordinal)) await Task.Delay(SlowResponseTime, TimeProvider.System);
        bool isThere = !path.Contains("missing", StringComparison.Ordinal);
        try
        {
            context.Response.StatusCode = isThere ? 200 : 404;
            byte[] value = Encoding.UTF8.GetBytes(path.PadRight(GetLength(path)));
            if (isThere) await context.Response.OutputStream.WriteAsync(value);
            context.Response.Close();
        }
        catch (Exception exception) when (exception is HttpListenerException or ObjectDisposedException or IOException)
        {
            // The loader has given up, or the test is over.
        }
    }
}
