using System.Runtime.InteropServices;
using Pinyon.Cluster;
using Pinyon.Handoff;

namespace Pinyon.Replicas;

/// <summary>Cuts the keys that a pass has found for one member into calls, and bounds the bytes in flight.</summary>
/// <param name="send">Sends one call. Does not throw.</param>
/// <param name="pace">Null for full speed.</param>
/// <param name="node">This node.</param>
internal sealed class PassWindow(Func<ReplicaWrite[], Task> send, BackgroundPace? pace, NodeContext node)
{
    // Calls fit a lane. Calls of megabytes were several times slower, and their buffers caused full garbage collections
    // that delayed clients. The window is small, because replies to clients share the lane and the processors. Only a
    // node that leaves opens it, because it loses what it has not brought in time.

    /// <summary>Bytes of a call, unless a single entry has more.</summary>
    private const int CallBytes = 60 << 10;

    /// <summary>What a message needs for an entry besides its key and what is stored.</summary>
    private const int ItemBytes = 56;

    private const int WindowBytes = 2 * CallBytes;
    private const int WindowBytesWhileLeaving = 2 << 20;

    private readonly List<ReplicaWrite> _found = [];
    private readonly Queue<(Task Call, long Bytes)> _inFlight = [];
    private long _bytesInFlight;

    public void Add(in ReplicaWrite write) => _found.Add(write);

    /// <summary>Sends the calls that are full, and waits while the window is.</summary>
    public Task SendFullAsync() => SendAsync(isLast: false);

    /// <summary>Sends the rest, and waits for all calls.</summary>
    public async Task FlushAsync()
    {
        await SendAsync(isLast: true);
        await Task.WhenAll(_inFlight.Select(static each => each.Call));
    }

    private async Task SendAsync(bool isLast)
    {
        int first = 0;
        while (first < _found.Count)
        {
            bool isPaced = pace is { Applies: true };
            int count = CountOfCall(first, isPaced ? BackgroundPace.EntriesPerCall : int.MaxValue, out long bytes);
            if (first + count == _found.Count && !isLast) break;
            if (isPaced) await pace!.WaitAsync(count, bytes);
            while (_inFlight.Count > 0
                && _bytesInFlight + bytes > (node.IsLeaving ? WindowBytesWhileLeaving : WindowBytes))
            {
                (Task call, long sent) = _inFlight.Dequeue();
                await call;
                _bytesInFlight -= sent;
            }

            _inFlight.Enqueue((send(CollectionsMarshal.AsSpan(_found).Slice(first, count).ToArray()), bytes));
            _bytesInFlight += bytes;
            first += count;
        }

        _found.RemoveRange(0, first);
    }

    private int CountOfCall(int first, int most, out long bytes)
    {
        int count = 0;
        bytes = 0;
        foreach (ref readonly ReplicaWrite write in CollectionsMarshal.AsSpan(_found)[first..])
        {
            long more = Math.Max(write.Bytes, write.Key.Bytes.Length) + ItemBytes;
            if (count == most || (count > 0 && bytes + more > CallBytes)) break;
            bytes += more;
            count++;
        }

        return count;
    }
}
