using System.Globalization;
using System.Net.Sockets;
using System.Text;
using Pinyon.AspNetCore.Hosting;
using Pinyon.Server.Configuration;

namespace Pinyon.Server.Supervision;

/// <summary>
/// Notifies systemd when the server is ready and when it is stopping, extends the stop timeout while the node leaves,
/// and sends watchdog keep-alive messages. See sd_notify(3).
/// </summary>
/// <remarks>
/// The keep-alive messages are sent from the thread pool, which also serves clients, so they stop if the process or the
/// thread pool hangs. They do not depend on other members, because restarting this node would not fix another member's
/// problem. Microsoft.Extensions.Hosting.Systemd is not used because it has no watchdog support and would replace the
/// log format.
/// </remarks>
internal sealed partial class SystemdNotifier : IDisposable
{
    private const int KeepAlivesPerTimeout = 3;

    private static readonly TimeSpan ExtensionInterval = TimeSpan.FromSeconds(5);

    /// <summary>The time that each extension of the stop timeout asks for, in addition to the drain timeout.</summary>
    private static readonly TimeSpan Extension = TimeSpan.FromSeconds(30);

    private readonly string _socketPath;
    private readonly ILogger _logger;
    private readonly ITimer? _watchdog;
    private ITimer? _extender;
    private bool _hasFailed;

    private SystemdNotifier(string socket, WebApplication app)
    {
        _socketPath = socket;
        _logger = app.Logger;
        app.Lifetime.ApplicationStarted.Register(
            () => app.Services.GetRequiredService<PinyonNode>().Api.Health.WhenReady(() => Send("READY=1"u8)));
        app.Lifetime.ApplicationStopping.Register(() => OnStopping(app.Services));
        if (GetWatchdogInterval() is { } interval)
        {
            _watchdog = TimeProvider.System.CreateTimer(_ => Send("WATCHDOG=1"u8), null, interval, interval);
        }
    }

    /// <summary>
    /// Starts sending lifetime notifications to systemd. Returns null if <c>NOTIFY_SOCKET</c> is not set, which means
    /// that systemd does not expect any.
    /// </summary>
    public static SystemdNotifier? Start(WebApplication app) =>
        Environment.GetEnvironmentVariable("NOTIFY_SOCKET") is { Length: > 0 } socket
            ? new SystemdNotifier(socket, app)
            : null;

    public void Dispose()
    {
        _watchdog?.Dispose();
        _extender?.Dispose();
    }

    // The extensions are finite, because a leave ends when it makes no progress.
    private void OnStopping(IServiceProvider services)
    {
        Send("STOPPING=1"u8);
        var membership = services.GetRequiredService<NodeHostedService>();
        TimeSpan timeout = services.GetRequiredService<ServerOptions>().DrainTimeout + Extension;
        byte[] message = Encoding.ASCII.GetBytes($"EXTEND_TIMEOUT_USEC={(long)timeout.TotalMicroseconds}");
        _extender = TimeProvider.System.CreateTimer(Extend, null, ExtensionInterval, ExtensionInterval);

        void Extend(object? state)
        {
            if (membership.IsLeaving) Send(message);
        }
    }

    private static TimeSpan? GetWatchdogInterval()
    {
        bool isWatched = (ReadEnvironmentNumber("WATCHDOG_PID") ?? Environment.ProcessId) == Environment.ProcessId;
        return isWatched && ReadEnvironmentNumber("WATCHDOG_USEC") is > 0 and long microseconds
            ? TimeSpan.FromMilliseconds(Math.Clamp(microseconds / 1000 / KeepAlivesPerTimeout, 1, int.MaxValue))
            : null;
    }

    private static long? ReadEnvironmentNumber(string variable) =>
        long.TryParse(Environment.GetEnvironmentVariable(variable), CultureInfo.InvariantCulture, out long number)
            ? number
            : null;

    private void Send(ReadOnlySpan<byte> state)
    {
        try
        {
            using var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
            socket.SendTimeout = 1000;
            socket.Connect(new UnixDomainSocketEndPoint(_socketPath[0] == '@' ? $"\0{_socketPath[1..]}" : _socketPath));
            socket.Send(state);
        }
        catch (Exception exception) when (exception is SocketException or ArgumentException)
        {
            if (!Interlocked.Exchange(ref _hasFailed, true)) LogFailed(_logger, _socketPath, exception.Message);
        }
    }

    [LoggerMessage(1, LogLevel.Warning,
        "systemd cannot be notified at {Socket} (NOTIFY_SOCKET), so it does not learn when this node is ready or "
        + "stopping. Check that the socket exists and is writable. The error was: {Reason}")]
    private static partial void LogFailed(ILogger logger, string socket, string reason);
}
