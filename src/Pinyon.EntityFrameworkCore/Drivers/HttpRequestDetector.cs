using System.Diagnostics;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;

namespace Pinyon.EntityFrameworkCore.Drivers;

/// <summary>
/// Records that a factory sends an HTTP request, which shows that its value has a source besides the database.
/// </summary>
/// <remarks>
/// <see cref="HttpClient"/> asks its listeners whether to trace each request. This one always declines, so it creates
/// no activity and adds no header.
/// </remarks>
internal static class HttpRequestDetector
{
    private static readonly Lazy<ActivityListener> Listener = new(Listen);

    /// <summary>Starts listening for the rest of the process's life.</summary>
    public static void Start() => _ = Listener.Value;

    private static ActivityListener Listen()
    {
        var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name is "System.Net.Http",
            Sample = static (ref _) => OnRequest(),
            SampleUsingParentId = static (ref _) => OnRequest(),
        };
        ActivitySource.AddActivityListener(listener);
        return listener;
    }

    private static ActivitySamplingResult OnRequest()
    {
        FactoryScope.Dependencies?.Add(Dependency.None with { HasHttpRequest = true });
        return ActivitySamplingResult.None;
    }
}
