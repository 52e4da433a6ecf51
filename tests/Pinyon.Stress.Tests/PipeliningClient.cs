using System.Buffers.Binary;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Pinyon.Stress.Tests;

/// <summary>
/// A Redis connection that pipelines sets and gets of its own keys. Each value starts with its version, so the client
/// notices a read that is older than an acknowledged write.
/// </summary>
/// <param name="number">Names the keys, and seeds the commands.</param>
/// <param name="largeFraction">The fraction of the values that have up to 4 MB instead of up to 30 KB.</param>
internal sealed class PipeliningClient(int number, double largeFraction) : IDisposable
{
    private const int Depth = 32;
    private const int Keys = 4;
    private const int MaxMediumBytes = 30_000;
    private const int MaxLargeBytes = 4 << 20;

    private static readonly byte[] Filler = new byte[MaxLargeBytes];
    private static readonly byte[] LineEnd = "\r\n"u8.ToArray();

    private readonly Socket _socket = new(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
    private readonly Random _random = new(number);
    private readonly long[] _acknowledged = new long[Keys];
    private readonly byte[] _input = new byte[32 << 10];
    private Memory<byte> _unread;
    private long _lastVersion;

    public long Hits { get; private set; }

    public long StaleReads { get; private set; }

    public List<string> Errors { get; } = [];

    /// <summary>Sends pipelines until the token is cancelled or the server closes the connection.</summary>
    public async Task RunAsync(int port, CancellationToken stop)
    {
        try
        {
            await _socket.ConnectAsync(IPAddress.Loopback, port, stop);
            while (true)
            {
                Command[] commands = [.. Enumerable.Range(0, Depth).Select(_ => CreateCommand())];
                await Task.WhenAll(SendAsync(commands, stop), ReadRepliesAsync(commands, stop));
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException or SocketException or IOException)
        {
            if (!stop.IsCancellationRequested) Errors.Add(exception.Message);
        }
    }

    public void Dispose() => _socket.Dispose();

    private Command CreateCommand()
    {
        int key = _random.Next(Keys);
        if (_random.Next(2) == 0) return new Command(key, Version: 0, Length: 0);
        int maxLength = _random.NextDouble() < largeFraction ? MaxLargeBytes : MaxMediumBytes;
        return new Command(key, ++_lastVersion, _random.Next(sizeof(long), maxLength));
    }

    private async Task SendAsync(Command[] commands, CancellationToken stop)
    {
        List<ArraySegment<byte>> parts = [];
        foreach ((int key, long version, int length) in commands)
        {
            string name = $"key-{number}-{key}";
            string head = version == 0 ? "*2\r\n$3\r\nGET" : "*3\r\n$3\r\nSET";
            parts.Add(Encoding.ASCII.GetBytes($"{head}\r\n${name.Length}\r\n{name}\r\n"));
            if (version == 0) continue;

            byte[] start = new byte[sizeof(long)];
            BinaryPrimitives.WriteInt64LittleEndian(start, version);
            var rest = new ArraySegment<byte>(Filler, 0, length - start.Length);
            parts.AddRange([Encoding.ASCII.GetBytes($"${length}\r\n"), start, rest, LineEnd]);
        }

        await _socket.SendAsync(parts).WaitAsync(stop);
    }

    private async Task ReadRepliesAsync(Command[] commands, CancellationToken stop)
    {
        foreach ((int key, long version, _) in commands)
        {
            string line = await ReadLineAsync(stop);
            if (line[0] == '-') Errors.Add(line);
            if (line[0] == '+') _acknowledged[key] = version;
            if (line[0] != '$' || line == "$-1") continue;

            while (_unread.Length < sizeof(long)) await ReceiveAsync(stop);
            Hits++;
            if (BinaryPrimitives.ReadInt64LittleEndian(_unread.Span) < _acknowledged[key]) StaleReads++;
            await SkipAsync(int.Parse(line.AsSpan(1), CultureInfo.InvariantCulture) + LineEnd.Length, stop);
        }
    }

    private async ValueTask<string> ReadLineAsync(CancellationToken stop)
    {
        int length;
        while ((length = _unread.Span.IndexOf(LineEnd)) < 0) await ReceiveAsync(stop);
        string line = Encoding.ASCII.GetString(_unread.Span[..length]);
        _unread = _unread[(length + LineEnd.Length)..];
        return line;
    }

    private async ValueTask SkipAsync(int bytes, CancellationToken stop)
    {
        while (bytes > _unread.Length)
        {
            bytes -= _unread.Length;
            _unread = default;
            await ReceiveAsync(stop);
        }

        _unread = _unread[bytes..];
    }

    private async ValueTask ReceiveAsync(CancellationToken stop)
    {
        _unread.CopyTo(_input);
        int received = await _socket.ReceiveAsync(_input.AsMemory(_unread.Length), stop);
        if (received == 0) throw new IOException("The server has closed the connection.");
        _unread = _input.AsMemory(0, _unread.Length + received);
    }

    /// <summary>A set, or a get if the version is 0.</summary>
    private sealed record Command(int Key, long Version, int Length);
}
