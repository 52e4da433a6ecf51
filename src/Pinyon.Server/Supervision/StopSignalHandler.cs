using System.Runtime.InteropServices;
using Pinyon.AspNetCore.Hosting;

namespace Pinyon.Server.Supervision;

/// <summary>
/// Stops the server gracefully at the first signal, and ends the migration of entries at the second. Without a
/// terminal, SIGHUP reloads the configuration instead.
/// </summary>
internal sealed class StopSignalHandler : IDisposable
{
    /// <summary>
    /// The time within which signals count as one, because a terminal and a wrapper script can both pass on a Ctrl+C.
    /// </summary>
    private static readonly TimeSpan DuplicateInterval = TimeSpan.FromSeconds(1);

    // SIGHUP is sent when the terminal closes. It never ends a migration, and remains ignored under nohup.
    private static readonly PosixSignal[] Signals = [PosixSignal.SIGINT, PosixSignal.SIGTERM, PosixSignal.SIGHUP];

    private readonly Lazy<long> _firstSignalAt = new(TimeProvider.System.GetTimestamp);
    private readonly PosixSignalRegistration[] _registrations;

    /// <summary>Registers the handlers of the signals.</summary>
    /// <param name="lifetime">Stops the server.</param>
    /// <param name="membership">Migrates the entries.</param>
    /// <param name="reload">Reloads the configuration. If it is null, SIGHUP always stops the server.</param>
    public StopSignalHandler(IHostApplicationLifetime lifetime, NodeHostedService membership, Action? reload)
    {
        // Ask now, because a terminal that has closed can no longer be found.
        Action? onHangUp = HasTerminal() ? null : reload;
        _registrations = Array.ConvertAll(Signals, signal => PosixSignalRegistration.Create(signal, context =>
        {
            context.Cancel = true;
            if (signal is PosixSignal.SIGHUP && onHangUp is not null)
            {
                onHangUp();
                return;
            }

            bool isRepeated = signal is not PosixSignal.SIGHUP
                && TimeProvider.System.GetElapsedTime(_firstSignalAt.Value) > DuplicateInterval;
            if (isRepeated) membership.CancelMigration();
            lifetime.StopApplication();
        }));
    }

    public void Dispose() => Array.ForEach(_registrations, registration => registration.Dispose());

    // On Windows, SIGHUP always means that the console has closed.
    private static bool HasTerminal()
    {
        if (OperatingSystem.IsWindows()) return true;
        try
        {
            File.OpenHandle("/dev/tty", share: FileShare.ReadWrite).Dispose();
            return true;
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }
}
