using System.Net;
using System.Net.Sockets;
using System.Text;
using Pinyon.Resp.Tests.Harness;

namespace Pinyon.Cluster.Tests.RedisFuzzer;

/// <summary>A connection that returns one reply for each command, and collects published messages separately.</summary>
internal sealed class FuzzConnection : IDisposable
{
    private const string EndMarker = "end of the confirmations";

    /// <summary>Follows a command whose number of replies is unknown. A subscriber may send it too.</summary>
    private static readonly string EndCommand = new FuzzCommand(["PING", EndMarker]).Encode();

    private readonly Socket _socket = new(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
    private readonly List<RespReply> _messages = [];
    private byte[] _input = new byte[1 << 16];
    private int _start;
    private int _end;

    public FuzzConnection(int port) => _socket.Connect(IPAddress.Loopback, port);

    /// <summary>Sends commands as a pipeline, and returns their replies.</summary>
    public async Task<List<RespReply>> SendAsync(FuzzCommand[] commands, CancellationToken cancellationToken)
    {
        IEnumerable<string> encoded =
            commands.Select(command => command.Encode() + (command.HasConfirmations ? EndCommand : ""));
        await _socket.SendAsync(Encoding.Latin1.GetBytes(string.Concat(encoded)), cancellationToken);

        List<RespReply> replies = [];
        foreach (FuzzCommand command in commands)
        {
            RespReply reply = await ReadReplyAsync(cancellationToken);
            if (command.HasConfirmations) reply = await ReadConfirmationsAsync(reply, cancellationToken);
            if (command.Comparison is Comparison.Scan) reply = await FinishScanAsync(command, reply, cancellationToken);
            replies.Add(reply);
        }

        return replies;
    }

    /// <summary>
    /// Resets the connection, and returns the messages since the previous reset. They are ordered by subscription,
    /// because the order in which several patterns receive one message is undefined.
    /// </summary>
    public async Task<RespReply> ResetAsync(CancellationToken cancellationToken)
    {
        await SendAsync([new(["RESET"])], cancellationToken);
        var messages = new RespReply('*', [], [.. _messages.OrderBy(GetPattern, StringComparer.Ordinal)]);
        _messages.Clear();
        return messages;

        static string GetPattern(RespReply message) => message.Items[0].Text is "pmessage" ? message.Items[1].Raw : "";
    }

    public void Dispose() => _socket.Dispose();

    private async Task<RespReply> ReadConfirmationsAsync(RespReply first, CancellationToken cancellationToken)
    {
        List<RespReply> confirmations = [];
        RespReply next = first;
        while (!next.Raw.Contains(EndMarker, StringComparison.Ordinal))
        {
            confirmations.Add(next);
            next = await ReadReplyAsync(cancellationToken);
        }

        return new RespReply('*', [], confirmations);
    }

    // Follows the cursor to its end, and returns the distinct elements of all pages.
    private async Task<RespReply> FinishScanAsync(FuzzCommand scan, RespReply page, CancellationToken cancellationToken)
    {
        if (page.Items is not [var cursor, var elements]) return page;
        if (cursor.Text is "0") return elements;

        string[] arguments = [.. scan.Arguments];
        arguments[scan.Name is "SCAN" ? 1 : 2] = cursor.Text;
        RespReply rest = (await SendAsync([scan with { Arguments = arguments }], cancellationToken))[0];
        int size = scan.Name is "HSCAN" or "ZSCAN" ? 2 : 1;
        IEnumerable<RespReply[]> items =
            elements.Items.Chunk(size).UnionBy(rest.Items.Chunk(size), item => item[0].Raw, StringComparer.Ordinal);
        return rest with { Items = [.. items.SelectMany(item => item)] };
    }

    private async Task<RespReply> ReadReplyAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            if (RespReply.Parse(_input.AsSpan(_start.._end), out int length) is not { } reply)
            {
                await ReceiveAsync(cancellationToken);
                continue;
            }

            _start += length;
            if (reply.Items is not [{ Text: "message" or "pmessage" or "smessage" }, ..]) return reply;
            _messages.Add(reply);
        }
    }

    private async Task ReceiveAsync(CancellationToken cancellationToken)
    {
        _input.AsSpan(_start.._end).CopyTo(_input);
        _end -= _start;
        _start = 0;
        if (_end == _input.Length) Array.Resize(ref _input, 2 * _input.Length);

        int count = await _socket.ReceiveAsync(_input.AsMemory(_end), cancellationToken);
        if (count == 0) throw new IOException("The server has closed the connection.");
        _end += count;
    }
}
