using Microsoft.AspNetCore.Connections;
using Pinyon.Peering.Port;

namespace Pinyon.Peering.Tests.Port;

public sealed class StreamConnectionTests
{
    [Fact]
    public async Task Abort_AfterTheEnd_FailsNowhere()
    {
        var connection = new StreamConnection(new MemoryStream(), remoteEndPoint: null);
        CancellationToken closed = connection.ConnectionClosed;
        await connection.DisposeAsync();

        connection.Abort(new ConnectionAbortedException());

        closed.IsCancellationRequested.ShouldBeTrue("else the thread pool meets a source that was disposed");
    }
}
