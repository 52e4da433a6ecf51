using System.Text;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Testing.InProcess;

namespace Pinyon.Resp.Tests.Harness;

/// <summary>
/// A Redis client with an in-memory connection, in virtual time. A command is either one string, which is split at
/// spaces, or several strings, byte arrays and numbers. The server runs only while the test awaits something.
/// </summary>
internal sealed class TestClient : IDisposable
{
    private static readonly TimeSpan ReplyTimeout = TimeSpan.FromMinutes(2);

    private readonly RespSession? _session;
    private readonly TimeProvider _time;

    public TestClient(RespServer server, TimeProvider time, bool isClusterMode = false)
    {
        SynchronizationContext.Current.ShouldBeOfType<VirtualTimeContext>("the connection is not thread-safe");
        _time = time;
        _session = server.Accept(Transport, isClusterMode);
    }

    public MemoryTransport Transport { get; } = new();

    /// <summary>The server's side of this connection.</summary>
    public RespSession Session => _session.ShouldNotBeNull("the server has refused the connection");

    /// <summary>While this is false, the client accepts only as many bytes as a socket's buffer would.</summary>
    public bool IsReading
    {
        get => Transport.IsClientReading;
        set => Transport.IsClientReading = value;
    }

    /// <summary>Whether the server has closed the connection.</summary>
    public bool IsClosed => Transport.HasServerEnded;

    public static byte[] Encode(params object[] command)
    {
        object[] arguments = command is [string line] ? [.. line.Split(' ')] : command;
        using var writer = new RespWriter();
        writer.WriteArrayHeader(arguments.Length);
        foreach (object argument in arguments)
        {
            writer.WriteBulkString(argument as byte[] ?? Encoding.UTF8.GetBytes($"{argument}"));
        }

        return writer.ToArray();
    }

    /// <summary>Sends a command, and returns the next reply as <see cref="RespReply.ToString"/> formats it.</summary>
    public async Task<string> CallAsync(params object[] command) => $"{await RequestAsync(command)}";

    /// <summary>Sends a command, and returns the next reply.</summary>
    public Task<RespReply> RequestAsync(params object[] command)
    {
        Send(command);
        return ReadReplyAsync();
    }

    /// <summary>Sends several commands at once, and returns as many replies.</summary>
    public async Task<string[]> PipelineAsync(params string[] commands)
    {
        foreach (string command in commands) Send(command);
        string[] replies = new string[commands.Length];
        for (int i = 0; i < replies.Length; i++) replies[i] = await ReadAsync();
        return replies;
    }

    public void Send(params object[] command) => SendRaw(Encode(command));

    /// <summary>Sends one byte for each character.</summary>
    public void SendRaw(string bytes) => SendRaw(Encoding.Latin1.GetBytes(bytes));

    public void SendRaw(ReadOnlySpan<byte> bytes) => Transport.SendToServer(bytes);

    /// <summary>Returns the next reply or push message as <see cref="RespReply.ToString"/> formats it.</summary>
    public async Task<string> ReadAsync() => $"{await ReadReplyAsync()}";

    /// <summary>Returns the next reply or push message.</summary>
    /// <exception cref="IOException">The server has closed the connection.</exception>
    /// <exception cref="TimeoutException">Nothing arrived for two minutes.</exception>
    public async Task<RespReply> ReadReplyAsync()
    {
        while (true)
        {
            if (RespReply.Parse(Transport.ToClient.Span, out int consumed) is { } reply)
            {
                Transport.ToClient.Consume(consumed);
                return reply;
            }

            if (IsClosed) throw new IOException("The server has closed the connection.");
            await WaitForChangeAsync();
        }
    }

    /// <summary>Advances time, by default by 100 ms, and returns true if nothing has arrived.</summary>
    public async Task<bool> IsSilentAsync(TimeSpan? duration = null)
    {
        await Task.Delay(duration ?? TimeSpan.FromMilliseconds(100), _time);
        return Transport.ToClient.Length == 0;
    }

    /// <summary>Waits until the server closes the connection, and fails the test after two minutes.</summary>
    public async Task WaitForCloseAsync()
    {
        while (!IsClosed) await WaitForChangeAsync();
    }

    public void Dispose() => Transport.EndClient(isGone: true);

    private async Task WaitForChangeAsync()
    {
        var changed = new TaskCompletionSource();
        Transport.OnChanged = () => changed.TrySetResult();
        await changed.Task.WaitAsync(ReplyTimeout, _time);

        // Leave the stack of the server's call, in which the wait may have ended.
        await Task.Yield();
    }
}
