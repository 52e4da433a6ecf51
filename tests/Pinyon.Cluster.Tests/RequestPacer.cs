namespace Pinyon.Cluster.Tests;

/// <summary>Starts requests at a constant rate, without waiting for earlier responses.</summary>
internal static class RequestPacer
{
    private static readonly TimeProvider Time = TimeProvider.System;

    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(10);

    /// <summary>Starts requests while a condition holds, and waits for all responses.</summary>
    /// <param name="perSecond">The number of requests per second.</param>
    /// <param name="goesOn">Receives the elapsed time, and returns whether to continue.</param>
    /// <param name="send">Sends the request with the given number.</param>
    public static async Task RunAsync(int perSecond, Func<TimeSpan, bool> goesOn, Func<int, Task> send)
    {
        List<Task> requests = [];
        long start = Time.GetTimestamp();
        for (int sent = 0; goesOn(Time.GetElapsedTime(start));)
        {
            int due = (int)(Time.GetElapsedTime(start).TotalSeconds * perSecond);
            while (sent < due) requests.Add(send(sent++));
            await Task.Delay(Step, Time, TestContext.Current.CancellationToken);
            requests.RemoveAll(request => request.IsCompletedSuccessfully);
        }

        await Task.WhenAll(requests);
    }
}
