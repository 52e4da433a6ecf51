using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Pinyon.Diagnostics;

/// <summary>
/// Measures and traces one request. Disposing it records the duration and the result, and stops the activity.
/// </summary>
internal sealed class RequestMeasurement : IDisposable
{
    /// <summary>
    /// The result tag for a call between members that received a reply, regardless of the reply's status.
    /// </summary>
    public const string Answered = "answered";

    /// <summary>The result tag for a request that covers several keys or members, none of which failed.</summary>
    public const string Done = "done";

    private readonly Histogram<double> _duration;
    private readonly Activity? _activity;
    private readonly Activity? _callerActivity;
    private readonly TimeProvider _time;
    private readonly long _start;
    private TagList _tags;

    /// <summary>Starts measuring a request.</summary>
    /// <param name="duration">The histogram in which the request's duration is recorded.</param>
    /// <param name="activity">
    /// The request's activity, which has just been started, or null if the request is not traced.
    /// </param>
    /// <param name="tags">The tags that describe the request, such as its node, group and operation.</param>
    /// <param name="time">The time provider for measuring the duration.</param>
    public RequestMeasurement(Histogram<double> duration, Activity? activity, in TagList tags, TimeProvider time)
    {
        _duration = duration;
        _activity = activity;
        _callerActivity = activity?.Parent;
        _tags = tags;
        _time = time;
        _start = time.GetTimestamp();
    }

    /// <summary>
    /// The value of the <c>pinyon.result</c> tag. It is <c>failed</c> unless a more specific result is set.
    /// </summary>
    public string Result { get; set; } = "failed";

    /// <summary>
    /// The W3C <c>traceparent</c> to send with a call so that the receiver continues the trace, or null if the request
    /// is not traced.
    /// </summary>
    public string? TraceParent => _activity is { IdFormat: ActivityIdFormat.W3C } ? _activity.Id : null;

    /// <summary>
    /// Awaits <paramref name="request"/>, records its outcome and duration, and disposes this measurement. If the
    /// request succeeds, <paramref name="getResultTag"/> converts its result to the tag that is recorded.
    /// </summary>
    public ValueTask<T> CompleteAsync<T>(ValueTask<T> request, Func<T, string> getResultTag)
    {
        // Make the caller's tracing activity current again, so that the caller's later work is not traced as part of
        // this request. The request is not affected, because it captured its own activity when it started.
        if (_activity is not null) Activity.Current = _callerActivity;
        return AwaitAsync(request, getResultTag);
    }

    public void Dispose()
    {
        _tags.Add("pinyon.result", Result);
        _duration.Record(_time.GetElapsedTime(_start).TotalSeconds, _tags);
        if (_activity is { IsAllDataRequested: true })
        {
            foreach (KeyValuePair<string, object?> tag in _tags) _activity.SetTag(tag.Key, tag.Value);
        }

        _activity?.Dispose();
    }

    /// <summary>Marks the request as failed in its result tag and its activity status.</summary>
    /// <param name="kind">The kind of failure in snake case, which becomes the result tag.</param>
    /// <param name="message">The error description for the activity status.</param>
    public void Fail(string kind, string message)
    {
        Result = kind;
        _activity?.SetStatus(ActivityStatusCode.Error, message);
    }

    private async ValueTask<T> AwaitAsync<T>(ValueTask<T> request, Func<T, string> getResultTag)
    {
        using (this)
        {
            try
            {
                T value = await request;
                Result = getResultTag(value);
                return value;
            }
            catch (CacheException exception)
            {
                Fail(SnakeCase<CacheFailure>.Of(exception.Failure), exception.Message);
                throw;
            }
            catch (OperationCanceledException)
            {
                Result = "cancelled";
                throw;
            }
        }
    }
}
