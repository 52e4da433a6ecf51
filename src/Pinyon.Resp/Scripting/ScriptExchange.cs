using System.Text;
using Pinyon.PubSub;
using Pinyon.Resp.Scripting.Lua;

namespace Pinyon.Resp.Scripting;

/// <summary>Shares the <see cref="ScriptCache"/> with other members, through an internal channel.</summary>
/// <remarks>A member that misses a message lacks a script, for which clients get NOSCRIPT and load it again.</remarks>
internal sealed class ScriptExchange : IDisposable
{
    /// <summary>The maximum length of a script that is sent to other members.</summary>
    public const int MaxSharedBytes = PubSubService.MaxMessageBytes - 1024;

    private const int ShaLength = 40;

    private static readonly CacheKey Channel = new("pinyon.scripts");

    private readonly PinyonNode _node;
    private readonly IDisposable _subscription;

    public ScriptExchange(PinyonNode node, ScriptCache cache)
    {
        _node = node;
        Cache = cache;
        _subscription = node.Channels.Subscribe(Channel, ReceiveAsync);
    }

    /// <summary>The first byte of a message.</summary>
    private enum Kind : byte
    {
        /// <summary>The source of a script follows.</summary>
        Add,

        /// <summary>A SHA-1 follows, and the name of the member that needs the script.</summary>
        Request,
        Flush,
    }

    public ScriptCache Cache { get; }

    /// <summary>Adds a script to the caches of all reachable members.</summary>
    public Task AddAsync(Script script) => Cache.Add(script).Source.Length > MaxSharedBytes
        ? Task.CompletedTask
        : BroadcastAsync([(byte)Kind.Add, .. script.Source]);

    /// <summary>Returns a script from this node's cache, or else from another member's. Null if none has it.</summary>
    public async ValueTask<Script?> FindAsync(string sha)
    {
        if (Cache.Find(sha) is { } script) return script;
        if (sha.Length != ShaLength || !Ascii.IsValid(sha)) return null;
        await BroadcastAsync([(byte)Kind.Request, .. Encoding.UTF8.GetBytes(sha + _node.View.Self.Name)]);
        return Cache.Find(sha);
    }

    /// <summary>Empties the caches of all reachable members.</summary>
    public Task FlushAsync() => BroadcastAsync([(byte)Kind.Flush]);

    public void Dispose() => _subscription.Dispose();

    private async Task BroadcastAsync(byte[] message)
    {
        try
        {
            await _node.Channels.PublishAsync(Channel, message, CancellationToken.None);
        }
        catch (CacheException)
        {
            // An unreachable member asks for a script when it needs it.
        }
    }

    private async Task ReceiveAsync(ReadOnlyMemory<byte> message)
    {
        if (message.Span is [(byte)Kind.Add, ..]) Cache.Add(message.Span[1..]);
        if (message.Span is [(byte)Kind.Flush]) Cache.Clear();
        if (message.Span is not [(byte)Kind.Request, ..] || message.Length <= ShaLength) return;

        Script? script = Cache.Find(Encoding.ASCII.GetString(message.Span.Slice(1, ShaLength)));
        string member = Encoding.UTF8.GetString(message.Span[(1 + ShaLength)..]);
        if (script is not { Source.Length: <= MaxSharedBytes } || _node.View.FindLink(member) is not { } link) return;
        byte[] answer = [(byte)Kind.Add, .. script.Source];
        await _node.Channels.SendAsync(link, Channel, answer, CancellationToken.None);
    }
}
