using System.Diagnostics.CodeAnalysis;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;

namespace Pinyon.Peering.Connections;

/// <summary>
/// Holds back a request whose encoding depends on the member's protocol version until the handshake has ended. Later
/// requests wait behind it, so that they keep their order.
/// </summary>
internal sealed class HandshakeQueue(Requester requester, TimeProvider time)
{
    private readonly OrderedLock _lock = new();
    private Queue<HeldRequest>? _held;
    private volatile bool _isReleased;

    public bool IsHolding => !_isReleased && _held is not null;

    /// <inheritdoc cref="IPeer.SendAsync"/>
    public ValueTask<PeerReply> SendAsync(PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken) =>
        !_isReleased && timeout > TimeSpan.Zero && TryHold(request, timeout, cancellationToken) is { } held
            ? held.WaitAsync(time)
            : requester.SendAsync(request, timeout, cancellationToken);

    /// <summary>Passes on the held requests, once the version is known or the connection has closed.</summary>
    public void Release()
    {
        while (TakeNext() is { } next) next.Send(isOverdue: false);
    }

    private HeldRequest? TryHold(PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        bool dependsOnVersion = PreviousProtocol.Changes(request);

        // A write does not await every invalidation, so its caller may reuse the key's memory meanwhile.
        if (request.Operation is PeerOperation.Invalidate)
        {
            request = request with { Items = [.. request.Items.Select(item => item with { Key = item.Key.Copy() })] };
        }

        var held = new HeldRequest(requester, request, Deadline.After(timeout, time), cancellationToken);
        using (_lock.Enter())
        {
            if (_isReleased || (_held is null && !dependsOnVersion)) return null;
            (_held ??= []).Enqueue(held);
            return held;
        }
    }

    private HeldRequest? TakeNext()
    {
        using (_lock.Enter())
        {
            if (_held is { Count: > 0 }) return _held.Dequeue();
            _isReleased = true;
            return null;
        }
    }

    private sealed class HeldRequest(
        Requester requester, PeerRequest request, Deadline deadline, CancellationToken cancellationToken)
    {
        private readonly TaskCompletionSource<ValueTask<PeerReply>> _sent = new();
        private bool _isTaken;

        public async ValueTask<PeerReply> WaitAsync(TimeProvider time)
        {
            try
            {
                await _sent.Task.CompletesWithinAsync(deadline.Remaining, time, cancellationToken);
            }
            catch (OperationCanceledException)
            {
                // The requester reports the cancellation, as it reports a timeout.
            }

            Send(isOverdue: true);
            return await await _sent.Task;
        }

        /// <summary>Passes the request to the requester once. An overdue request fails there.</summary>
        [SuppressMessage("Reliability", "CA2012", Justification = "WaitAsync awaits the stored task, once.")]
        public void Send(bool isOverdue)
        {
            if (Interlocked.Exchange(ref _isTaken, true)) return;
            TimeSpan timeout = isOverdue ? TimeSpan.Zero : deadline.Remaining;
            _sent.SetResult(requester.SendAsync(request, timeout, cancellationToken));
        }
    }
}
