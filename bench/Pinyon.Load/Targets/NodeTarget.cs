using Pinyon.Load.Keys;
using Pinyon.Load.Options;
using Pinyon.Load.Values;
using Pinyon.Peering;

namespace Pinyon.Load.Targets;

/// <summary>Sends requests through a node that is embedded in this process, as an application would.</summary>
/// <remarks>
/// Only keys that other members own are used, so every request makes one hop. The node receives no requests, and
/// therefore does not listen.
/// </remarks>
internal sealed class NodeTarget : ITarget
{
    private const string Name = "load";
    private const string UnusedAddress = "127.0.0.1:1";

    private readonly PeerIdentity? _identity;
    private readonly PeerTransport _transport;
    private readonly PinyonNode _node;
    private readonly CacheGroup _group;
    private readonly ValueText _values;
    private readonly bool _verifies;
    private readonly CacheKey[] _keys;

    public NodeTarget(LoadOptions options, ValueText values)
    {
        _identity = options.SecretFile is null ? null : PeerIdentity.FromSecret(Name, options.SecretFile);
        _transport = new PeerTransport(new PeeringOptions { Identity = _identity });
        Member[] others = [.. options.Members.Select(ParseMember)];
        _node = new PinyonNode(new PinyonNodeOptions
        {
            Name = Name,
            Membership = new StaticMembership([.. others, new Member(Name, UnusedAddress)]),
            Transport = _transport,
            RequestTimeout = LoadOptions.Timeout,
            MemoryBytes = 16 << 20,
        });
        _group = _node.GetGroup(PinyonNodeOptions.DefaultGroup);
        _values = values;
        _verifies = options.Verify;
        _keys = [.. Enumerable.Range(0, int.MaxValue)
            .Select(number => new CacheKey(KeyText.ToBytes(number)))
            .Where(key => _node.GetOwner(key).Name != Name)
            .Take(options.Keys)];
    }

    public int Servers => 1;

    public bool SharesEntries => true;

    /// <summary>Parses a member from <c>NAME=HOST:PORT</c>.</summary>
    public static Member ParseMember(string text)
    {
        int sign = text.IndexOf('=', StringComparison.Ordinal);
        return new Member(text[..sign], text[(sign + 1)..]);
    }

    public async ValueTask<Outcome> SendAsync(LoadRequest request, CancellationToken cancellationToken)
    {
        try
        {
            return request switch
            {
                { IsRead: false } => await WriteAsync(request, cancellationToken),
                { Keys.Count: 1 } => await ReadAsync(request.Keys[0], cancellationToken),
                _ => await ReadManyAsync(request, cancellationToken),
            };
        }
        catch (CacheException exception)
        {
            return ToErrorOutcome(exception);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _node.DisposeAsync();
        _transport.Dispose();
        _identity?.Dispose();
    }

    private static Outcome ToErrorOutcome(CacheException exception) => new(exception.Failure switch
    {
        CacheFailure.OwnerUnreachable => Outcome.Unreachable,
        CacheFailure.TimedOut => Outcome.TimedOut,
        _ => $"failed: {exception.Failure}",
    });

    private async ValueTask<Outcome> ReadAsync(int number, CancellationToken cancellationToken)
    {
        CacheEntry? entry = await _group.GetIfPresentAsync(_keys[number], cancellationToken);
        return IsValid(number, entry) ? new Outcome(Misses: entry is null ? 1 : 0) : new Outcome(Outcome.WrongValue);
    }

    private async ValueTask<Outcome> ReadManyAsync(LoadRequest request, CancellationToken cancellationToken)
    {
        CacheKey[] keys = [.. request.Keys.Select(number => _keys[number])];
        IReadOnlyList<BatchGetResult> results = await _group.GetManyAsync(keys, cancellationToken);
        if (results.FirstOrDefault(result => result.Error is not null).Error is { } error)
        {
            return ToErrorOutcome(error);
        }

        return results.Index().All(result => IsValid(request.Keys[result.Index], result.Item.Entry))
            ? new Outcome(Misses: results.Count(result => result.Entry is null))
            : new Outcome(Outcome.WrongValue);
    }

    private async ValueTask<Outcome> WriteAsync(LoadRequest request, CancellationToken cancellationToken)
    {
        IReadOnlyList<BatchSetResult> results = await _group.SetManyAsync(
            [.. request.Keys.Select(number => new BatchWrite(
                _keys[number], new CacheValue(_values.ToBytes(number, request.Nonce))))],
            cancellationToken);
        return results.FirstOrDefault(result => !result.IsStored).Error is { } error ? ToErrorOutcome(error) : default;
    }

    private bool IsValid(int number, in CacheEntry? entry) =>
        !_verifies || entry is null || _values.IsValid(number, entry.Value.Bytes.Span);
}
