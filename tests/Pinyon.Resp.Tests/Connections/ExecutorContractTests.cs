using Microsoft.Extensions.Logging;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Commands;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Tests.Connections;

/// <summary>Tests how a connection treats an executor that waits, streams or throws.</summary>
public sealed class ExecutorContractTests
{
    private const int ChunkBytes = 16 << 10;
    private const int ChunkCount = 200;

    [Fact]
    public void A_waiting_command_delays_later_output_only_on_its_own_connection() => Run(async (connect, _) =>
    {
        TestClient client = connect();
        client.SendRaw("WAIT\r\nECHO\r\nPING\r\n");
        (await connect().CallAsync("PING")).ShouldBe("PONG");
        client.Session.TryPush("+pushed\r\n"u8).ShouldBeTrue();

        (await client.IsSilentAsync()).ShouldBeTrue();

        (await client.ReadAsync()).ShouldBe("OK");
        (await client.ReadAsync()).ShouldBe("pushed");
        (await client.ReadAsync()).ShouldStartWith("-ERR wrong number");
        (await client.ReadAsync()).ShouldBe("PONG");
    });

    [Fact]
    public void A_reply_streamed_to_a_slow_client_uses_little_buffer_memory() => Run(async (connect, _) =>
    {
        TestClient client = connect();
        client.IsReading = false;
        client.Send("STREAM");

        (await client.IsSilentAsync()).ShouldBeFalse();

        client.Session.OutputBytes.ShouldBeInRange(1, RespConnection.FlushBytes + ChunkBytes);
        client.IsReading = true;
        (await client.ReadReplyAsync()).Bytes.Length.ShouldBe(ChunkCount * ChunkBytes);
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_command_that_arrives_during_a_streamed_reply_is_answered(bool endsInput) => Run(async (connect, _) =>
    {
        TestClient client = connect();
        client.IsReading = false;
        client.Send("STREAM");
        (await client.IsSilentAsync()).ShouldBeFalse();
        client.Send("PING");
        if (endsInput) client.Transport.EndClient(isGone: false);
        (await client.IsSilentAsync()).ShouldBeFalse();

        client.IsReading = true;

        await client.ReadReplyAsync();
        (await client.ReadAsync()).ShouldBe("PONG");
    });

    [Fact]
    public void A_command_that_throws_returns_an_error_instead_of_a_partial_reply() => Run(async (connect, log) =>
    {
        string[] replies = await connect().PipelineAsync("THROW", "PING");

        replies.ShouldBe(["-ERR internal error; the node's log has the details", "PONG"]);
        log.GetExceptions(LogLevel.Error).ShouldHaveSingleItem();
    });

    private static void Run(Func<Func<TestClient>, FakeLogCollector, Task> test) => RespCluster.Run(1, async cluster =>
    {
        Command[] rows =
        [
            new AsyncSessionCommand("wait", 1, CommandFlags.None, "Waits.", WaitAsync),
            new AsyncSessionCommand("stream", 1, CommandFlags.None, "Streams.", StreamAsync),
            new SessionCommand("throw", 1, CommandFlags.None, "Throws.", Throw),

            // A table numbers its rows, so this one needs copies of the server's.
            .. ConnectionCommands.Rows.Cast<SessionCommand>()
                .Select(row => new SessionCommand(row.Name, row.Arity, row.Flags, row.Summary, row.Handler)),
        ];
        var log = new FakeLogCollector();
        ILogger logger = log.CreateLogger(LogLevel.Warning);
        TimeProvider time = cluster.Virtual.Time;
        await using var server = new RespServer(
            cluster.Servers[0].Node, new RespOptions(), time, logger, new CommandTable([("test", rows)]),
            session => new SerialExecutor(session));
        await test(() => new TestClient(server, time), log);
    });

    private static async ValueTask WaitAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        await Task.Delay(TimeSpan.FromSeconds(1), session.Server.Time, session.Closed);
        reply.WriteOk();
    }

    private static async ValueTask StreamAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        byte[] chunk = new byte[ChunkBytes];
        reply.WriteBulkHeader(ChunkCount * ChunkBytes);
        for (int i = 0; i < ChunkCount; i++)
        {
            reply.WriteRaw(chunk);
            await session.FlushAsync();
        }

        reply.WriteLineEnd();
    }

    private static void Throw(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        reply.WriteArrayHeader(2);
        throw new InvalidOperationException("A bug.");
    }

    /// <summary>Runs one command at a time.</summary>
    private sealed class SerialExecutor(RespSession session) : ICommandExecutor
    {
        private Func<RespWriter, ValueTask>? _pending;

        public bool HasPending => _pending is not null;

        public bool TryExecute(Command command, in CommandArguments arguments, RespWriter output)
        {
            if (HasPending) return false;
            StoredCommand stored = session.Store(arguments);
            if (command is AsyncSessionCommand row) _pending = reply => row.Handler(session, stored, reply);
            else ((SessionCommand)command).Handler(session, arguments, output);
            return true;
        }

        public void Reject(Command? command, string error, RespWriter output) => output.WriteError(error);

        public async ValueTask CompleteAsync(RespWriter output)
        {
            await _pending!(output);
            _pending = null;
        }

        public void Dispose() => _pending = null;
    }
}
