using Microsoft.AspNetCore.Connections;
using Pinyon.Server.Grpc.Peers;

namespace Pinyon.Server.Tests.Grpc;

public sealed class TunnelConnectionTests
{
    [Fact]
    public async Task Aborting_a_disposed_connection_does_not_throw()
    {
        var connection = new TunnelConnection(new MemoryStream(), close: _ => { });
        CancellationToken closed = connection.ConnectionClosed;
        await connection.DisposeAsync();

        connection.Abort(new ConnectionAbortedException());

        closed.IsCancellationRequested.ShouldBeTrue("else the thread pool meets a source that was disposed");
    }
}
