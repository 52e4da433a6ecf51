using System.Buffers;
using Grpc.Core;

namespace Pinyon.TestKit.Network;

/// <summary>The messages of one direction of a bulk call, serialized with the production marshallers.</summary>
internal sealed class BulkMessages<T>(SimulatedChannel<BulkPart> channel, Marshaller<T> marshaller)
    : IAsyncStreamReader<T>, IClientStreamWriter<T>, IServerStreamWriter<T>
    where T : class
{
    private BulkPart? _last;

    public T Current { get; private set; } = null!;

    public WriteOptions? WriteOptions { get; set; }

    public async Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        if (_last is null)
        {
            bool isThere = await channel.WaitAsync(cancellationToken);
            if (!isThere || !channel.TryTake(out BulkPart? part)) throw Closed();
            if (!part.IsLast)
            {
                Current = marshaller.ContextualDeserializer(new Reading(part.Message));
                return true;
            }

            _last = part;
        }

        return _last.Fault is null ? false : throw _last.Fault;
    }

    public Task WriteAsync(T message)
    {
        var writing = new Writing();
        marshaller.ContextualSerializer(message, writing);
        channel.Send(new BulkPart(writing.Message));
        return Task.CompletedTask;
    }

    public Task WriteAsync(T message, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        return WriteAsync(message);
    }

    public Task CompleteAsync()
    {
        channel.Send(BulkPart.Last);
        return Task.CompletedTask;
    }

    private RpcException Closed() =>
        new(new Status(StatusCode.Unavailable, "", channel.Fault ?? new IOException("the connection was closed")));

    private sealed class Writing : SerializationContext
    {
        private readonly ArrayBufferWriter<byte> _writer = new();
        private byte[]? _payload;

        public byte[] Message => _payload ?? _writer.WrittenSpan.ToArray();

        public override void Complete(byte[] payload) => _payload = payload;

        public override IBufferWriter<byte> GetBufferWriter() => _writer;

        public override void SetPayloadLength(int payloadLength)
        {
        }

        public override void Complete()
        {
        }
    }

    private sealed class Reading(byte[] message) : DeserializationContext
    {
        public override int PayloadLength => message.Length;

        public override byte[] PayloadAsNewBuffer() => [.. message];

        public override ReadOnlySequence<byte> PayloadAsReadOnlySequence() => new(message);
    }
}
