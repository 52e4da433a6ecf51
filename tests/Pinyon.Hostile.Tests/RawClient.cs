using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Pinyon.Hostile.Tests;

/// <summary>A client that sends exactly the bytes that it is given.</summary>
internal sealed class RawClient : IDisposable
{
    private readonly TcpClient _client = new();
    private NetworkStream _stream = null!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public static Task<RawClient> ConnectAsync(ServerNode node) => ConnectAsync(node.HttpPort);

    public static async Task<RawClient> ConnectAsync(int port)
    {
        var client = new RawClient();
        await client._client.ConnectAsync(IPAddress.Loopback, port, Cancellation);
        client._stream = client._client.GetStream(); // GetStream fails after a half-close
        return client;
    }

    public Task SendAsync(string text) => SendAsync(Encoding.Latin1.GetBytes(text));

    public Task SendAsync(byte[] bytes) => _stream.WriteAsync(bytes, Cancellation).AsTask();

    /// <summary>Closes the sending half, as <c>nc -N</c> does at the end of its input.</summary>
    public void EndSending() => _client.Client.Shutdown(SocketShutdown.Send);

    /// <summary>Returns the first line received, and discards any data received with it.</summary>
    public async Task<string> ReadLineAsync()
    {
        using var reader = new StreamReader(_stream, Encoding.Latin1, leaveOpen: true);
        return await reader.ReadLineAsync(Cancellation) ?? "";
    }

    /// <summary>Returns the next bytes as one character each, or fewer if the node closes the connection.</summary>
    public async Task<string> ReadAsync(int count)
    {
        byte[] bytes = new byte[count];
        int length = await _stream.ReadAtLeastAsync(bytes, count, throwOnEndOfStream: false, Cancellation);
        return Encoding.Latin1.GetString(bytes, 0, length);
    }

    /// <summary>Returns everything received until the node closes the connection.</summary>
    public async Task<string> ReadToEndAsync()
    {
        var answer = new MemoryStream();
        try
        {
            await _stream.CopyToAsync(answer, Cancellation);
        }
        catch (IOException)
        {
            // A node that rejects a request without reading all of it resets the connection after the response.
        }

        return Encoding.UTF8.GetString(answer.ToArray());
    }

    public void Dispose() => _client.Dispose();
}
