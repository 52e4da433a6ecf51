using System.Net;
using System.Net.Sockets;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Pinyon.Server.Configuration;
using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Rest;

/// <summary>
/// A one-node server in the test process. It has the groups <c>default</c> and <c>other</c>, and a group <c>files</c>
/// whose origin has the keys <c>a.txt</c> and <c>b.txt</c>.
/// </summary>
public sealed class RestServer : IAsyncLifetime
{
    /// <summary>The path of the default group.</summary>
    public const string Group = "/v1/groups/default";

    public const int MaxBodyBytes = 6 << 20;

    private readonly TestMachine _machine =
        new TestMachine().WithFile("a.txt", "from the origin").WithFile("b.txt", "from the origin");

    private readonly int _port = Ports.Next();
    private WebApplication? _app;

    /// <summary>Additional flags of the server.</summary>
    public string[] Flags { get; init; } = [];

    /// <summary>The value of <c>--groups</c> in place of the three usual groups, or null.</summary>
    public string? Groups { get; init; }

    public TimeProvider Time { get; init; } = TimeProvider.System;

    public WebApplication App => _app ?? throw new InvalidOperationException("The server has not started.");

    internal RestClient Client => field ??= new RestClient(new Uri($"http://127.0.0.1:{_port}"));

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        // The origin's files must be old, because the server does not cache a file that has just been written.
        foreach (string file in Directory.GetFiles(_machine.Directory))
        {
            File.SetLastWriteTimeUtc(file, DateTime.UnixEpoch);
        }

        ServerOptions options = _machine.OptionsOf(
        [
            "--http", $"{_port}", "--peer-listen", $"{Ports.Next()}", "--memory", "128MB", "--log-level", "error",
            "--max-body", $"{MaxBodyBytes}",
            "--groups", Groups ?? $"default,other,files=file:{_machine.Directory}", .. Flags,
        ]);
        _app = ServerHost.Build(options, Time);
        await _app.StartAsync(Cancellation);
    }

    /// <summary>Opens a connection and sends <paramref name="text"/>, which need not be a complete request.</summary>
    public async Task<NetworkStream> ConnectAsync(string text)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(IPAddress.Loopback, _port, Cancellation);
        var connection = new NetworkStream(socket, ownsSocket: true);
        await connection.WriteAsync(Encoding.ASCII.GetBytes(text), Cancellation);
        return connection;
    }

    /// <summary>Returns the next bytes that the server sends on a connection, or "" if it has closed.</summary>
    public static async Task<string> ReceiveAsync(NetworkStream connection)
    {
        byte[] buffer = new byte[4096];
        int count = await connection.ReadAsync(buffer, Cancellation).AsTask()
            .WaitAsync(RestClient.Timeout, Cancellation);
        return Encoding.ASCII.GetString(buffer, 0, count);
    }

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        await App.StopAsync(CancellationToken.None);
        await App.DisposeAsync();
        _machine.Dispose();
    }
}
