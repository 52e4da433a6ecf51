using System.Runtime.InteropServices;
using Pinyon.AspNetCore.Hosting;

namespace Pinyon.Server.Supervision;

/// <summary>Stops the server gracefully at the first signal, and ends the migration of entries at the second.</summary>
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

    public StopSignalHandler(IHostApplicationLifetime lifetime, NodeHostedService membership) =>
        _registrations = Array.ConvertAll(Signals, signal => PosixSignalRegistration.Create(signal, context =>
        {
            context.Cancel = true;
            bool isRepeated = signal is not PosixSignal.SIGHUP
                && TimeProvider.System.GetElapsedTime(_firstSignalAt.Value) > DuplicateInterval;
            if (isRepeated) membership.CancelMigration();
            lifetime.StopApplication();
        }));

    public void Dispose() => Array.ForEach(_registrations, registration => registration.Dispose());
}
