using Pinyon.Load.Keys;
using Pinyon.Load.Options;
using Pinyon.Load.Values;
using Pinyon.Messages;
using Pinyon.Peering;

namespace Pinyon.Load.Targets;

/// <summary>Sends requests directly over the peer protocol, with all keys of a batch in one message.</summary>
/// <remarks>
/// Requests are marked as redirected, so they get no read lease. Writes have no deadline.
/// </remarks>
internal sealed class PeerTarget : ITarget
{
    private const string Group = "default";

    /// <summary>The group that the server's <c>--demo</c> flag adds. Its loader returns immediately.</summary>
    private const string LoadedGroup = "scores";

    private static readonly PeerHeader ReadHeader = new(RingChecksum: 0, Clock: 0, IsRedirected: true, NotAfter: 0);
    private static readonly PeerHeader WriteHeader = ReadHeader with { NotAfter = ulong.MaxValue };

    private readonly PeerTransport _transport = new(new PeeringOptions());
    private readonly Lazy<Task<IPeer>>[] _peers;
    private readonly ValueText _values;
    private readonly bool _verifies;
    private readonly bool _loads;
    // Starts from the process ID, so that a run does not request keys that an earlier run has already loaded.
    private long _lastKey = (long)Environment.ProcessId << 32;

    public PeerTarget(LoadOptions options, ValueText values)
    {
        _peers = [.. options.Peers.Select(address => new Lazy<Task<IPeer>>(() => ConnectAsync(address)))];
        _values = values;
        _verifies = options.Verify;
        _loads = options.Loads;
    }

    public int Servers => _peers.Length;

    public bool SharesEntries => false;

    public async ValueTask<Outcome> SendAsync(LoadRequest request, CancellationToken cancellationToken)
    {
        PeerRequest peerRequest = _loads && request.IsRead ? CreateLoadRequest() : new PeerRequest(
            request.IsRead ? PeerOperation.Get : PeerOperation.Set,
            Group,
            request.IsRead ? ReadHeader : WriteHeader,
            CreateItems(request));
        try
        {
            IPeer peer = await _peers[request.Server].Value;
            PeerReply reply = await peer.SendAsync(peerRequest, LoadOptions.Timeout, cancellationToken);
            return Validate(request, reply);
        }
        catch (PeerException exception)
        {
            return new Outcome(exception.Failure switch
            {
                PeerFailure.Unreachable => Outcome.Unreachable,
                PeerFailure.TimedOut => Outcome.TimedOut,
                PeerFailure.TooLarge => "too large",
                _ => "invalid reply",
            });
        }
    }

    public ValueTask DisposeAsync()
    {
        _transport.Dispose();
        return ValueTask.CompletedTask;
    }

    /// <summary>Creates a load request for a key that was never requested before.</summary>
    /// <summary>Asks for the node's name first, because a node refuses a client that expects another name.</summary>
    private async Task<IPeer> ConnectAsync(string address)
    {
        var unnamed = new Member(address, address);
        Member? found = await _transport.ProbeAsync(unnamed.Address, CancellationToken.None);
        return ((IPeerTransport)_transport).Connect(found ?? unnamed);
    }

    private PeerRequest CreateLoadRequest()
    {
        byte[] key = BitConverter.GetBytes(Interlocked.Increment(ref _lastKey));
        PeerHeader header = ReadHeader with { WaitMilliseconds = (long)LoadOptions.Timeout.TotalMilliseconds };
        return new PeerRequest(PeerOperation.Load, LoadedGroup, header, [new PeerItem(new CacheKey(key))]);
    }

    private PeerItem[] CreateItems(LoadRequest request)
    {
        var items = new PeerItem[request.Keys.Count];
        for (int i = 0; i < items.Length; i++)
        {
            int key = request.Keys[i];
            items[i] = request.IsRead
                ? new PeerItem(new CacheKey(KeyText.ToBytes(key)))
                : new PeerItem(new CacheKey(KeyText.ToBytes(key)), _values.ToBytes(key, request.Nonce));
        }

        return items;
    }

    private Outcome Validate(LoadRequest request, PeerReply reply)
    {
        int misses = 0;
        for (int i = 0; i < reply.Results.Length; i++)
        {
            PeerResult result = reply.Results[i];
            switch (result.Status)
            {
                case PeerStatus.Found when request.IsRead:
                    if (_verifies && !_values.IsValid(request.Keys[i], result.Value.Span))
                    {
                        return new Outcome(Outcome.WrongValue);
                    }

                    break;
                case PeerStatus.NotFound when request.IsRead:
                    misses++;
                    break;
                case PeerStatus.Stored when !request.IsRead:
                    break;
                default:
                    return new Outcome($"answered {result.Status}");
            }
        }

        return new Outcome(Misses: misses);
    }
}
