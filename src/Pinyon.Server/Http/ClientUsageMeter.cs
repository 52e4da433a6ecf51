using Microsoft.AspNetCore.Server.Kestrel.Core;
using Pinyon.Reports;

namespace Pinyon.Server.Http;

/// <summary>
/// Counts the requests and bytes of one connection. The <see cref="ClientLoadTable"/> polls the counts, so that a
/// request does not take the table's lock.
/// </summary>
/// <param name="table">The table of all clients.</param>
/// <param name="protocol">The protocol of the connection.</param>
internal sealed class ClientUsageMeter(ClientLoadTable table, string protocol) : IDisposable
{
    private readonly OrderedLock _lock = new(LockRank.Connection);
    private IDisposable? _tracking;
    private string? _client;
    private ClientUsage _usage;

    /// <summary>Adds middleware that gives each connection a meter as a feature.</summary>
    public static void Use(ListenOptions listen, string protocol) => listen.Use(next => async connection =>
    {
        var table = listen.ApplicationServices.GetRequiredService<ClientLoadTable>();
        using var meter = new ClientUsageMeter(table, protocol);
        connection.Features.Set(meter);
        await next(connection);
    });

    /// <summary>Counts a request. Its client differs from the last one if a proxy passes several tokens.</summary>
    public void Record(string client, ClientUsage usage)
    {
        using (_lock.Enter())
        {
            if (client != _client)
            {
                _tracking?.Dispose();
                _usage = default;
                _client = client;
                _tracking = table.Track(protocol, () => client, () => _usage);
            }

            _usage += usage;
        }
    }

    public void Dispose()
    {
        using (_lock.Enter()) _tracking?.Dispose();
    }
}
