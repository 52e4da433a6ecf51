using System.Diagnostics;
using Pinyon.Diagnostics;

namespace Pinyon.EntityFrameworkCore.Drivers;

/// <summary>
/// Keeps the database commands of <see cref="UntracedWork"/> out of traces, even if a sampler ignores their parent.
/// </summary>
internal static class BackgroundQueries
{
    private static readonly Lazy<ActivityListener> Listener = new(Listen);

    /// <inheritdoc cref="UntracedWork.Begin"/>
    public static void Begin()
    {
        _ = Listener.Value;
        UntracedWork.Begin();
    }

    // Without a sampling callback, this listener makes no source create an activity.
    private static ActivityListener Listen()
    {
        var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name is "Npgsql" or "MySqlConnector" or "connector-net"
                or "OpenTelemetry.Instrumentation.SqlClient" or "OpenTelemetry.Instrumentation.EntityFrameworkCore",
            ActivityStarted = static activity =>
            {
                if (!UntracedWork.Contains(activity)) return;

                activity.IsAllDataRequested = false;
                activity.ActivityTraceFlags &= ~ActivityTraceFlags.Recorded;
            },
        };
        ActivitySource.AddActivityListener(listener);
        return listener;
    }
}
