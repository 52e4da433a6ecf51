using System.Buffers.Binary;
using System.Text;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Scripting.Lua;

namespace Pinyon.Resp.Scripting;

/// <summary>Shares the <see cref="ScriptCache"/> and SCRIPT KILL with other members, on an internal channel.</summary>
/// <remarks>A member that misses a message lacks a script, for which clients get NOSCRIPT and load it again.</remarks>
internal sealed class ScriptExchange : IDisposable
{
    private const int ScriptsPerBatch = 16;
    private const int ShaLength = ScriptCache.ShaLength;
    private const int IdLength = sizeof(ulong);

    private static readonly TimeSpan HandOverTimeout = TimeSpan.FromSeconds(5);
    private static readonly CacheKey Channel = new("pinyon.scripts");

    private readonly RespServer _server;
    private readonly PinyonNode _node;
    private readonly IDisposable _subscription;
    private int _killedAnswers;

    public ScriptExchange(RespServer server, ScriptCache cache)
    {
        _server = server;
        _node = server.Node;
        Cache = cache;
        _subscription = _node.Api.Channels.Subscribe(Channel, ReceiveAsync);
        _node.Api.OnLeaving = HandOverAsync;
    }

    /// <summary>The first byte of a message.</summary>
    private enum Kind : byte
    {
        /// <summary>A token ID follows, and the source of a script.</summary>
        Add,

        /// <summary>A token ID and a SHA-1 follow, and the name of the member that needs the script.</summary>
        Request,
        Flush,

        /// <summary>The name of the member that has received SCRIPT KILL follows.</summary>
        Kill,

        /// <summary>Answers <see cref="Kill"/>: a script was stopped.</summary>
        Killed,

        /// <summary>Like <see cref="Add"/>, for a script that is not <see cref="Script.IsLoaded"/>.</summary>
        AddEvaluated,
    }

    public ScriptCache Cache { get; }

    /// <summary>Loads a script into the caches of all reachable members.</summary>
    public Task LoadAsync(Script script, ulong tokenId) =>
        ShareAsync(Cache.Add(script, tokenId, isLoaded: true), tokenId);

    /// <summary>Returns a script from this node's cache, or else from another member's. Null if none has it.</summary>
    public async ValueTask<Script?> FindAsync(ReadOnlyMemory<byte> sha, ulong tokenId)
    {
        if (Cache.Find(sha.Span) is { } script) return script;
        if (sha.Length != ShaLength) return null;
        byte[] member = Encoding.UTF8.GetBytes(_node.Self.Name);
        await BroadcastAsync([(byte)Kind.Request, .. ScriptCall.EncodeTokenId(tokenId), .. sha.Span, .. member]);
        return Cache.Find(sha.Span);
    }

    /// <summary>Returns the script that a call of EVAL or one of its variants runs.</summary>
    /// <exception cref="ScriptException">The script is unknown or invalid, or the call's keys are invalid.</exception>
    public async ValueTask<Script> ResolveAsync(Command row, StoredCommand command, ulong tokenId)
    {
        if (ScriptCall.FindKeyError(command.Arguments, _server.Options) is { } error) throw new ScriptException(error);
        if (!ScriptCall.HasSha(row)) return await CompileAsync(command[1], tokenId);
        return await FindAsync(command[1], tokenId)
            ?? throw new ScriptException("NOSCRIPT No matching script. Please use EVAL.");
    }

    /// <summary>Adds a valid script to this node's cache.</summary>
    /// <exception cref="ScriptException">The script is invalid.</exception>
    public async ValueTask<Script> CompileAsync(ReadOnlyMemory<byte> source, ulong tokenId)
    {
        if (source.Length > Script.MaxBytes)
        {
            throw new ScriptException($"ERR a script can have at most {Script.MaxBytes} bytes");
        }

        if (Cache.FindBySource(source.Span) is { } known) return known;
        var script = new Script(source.ToArray());
        string? error = await _server.Features.GetRequired<ScriptEngine>().FindSyntaxErrorAsync(script, tokenId);
        return error is null ? Cache.Add(script, tokenId, isLoaded: false) : throw new ScriptException(error);
    }

    /// <summary>Stops the scripts of all reachable members. Returns an error reply if none was stopped.</summary>
    public async ValueTask<string?> KillAsync()
    {
        // A member answers before it confirms the broadcast. Concurrent calls see each other's answers.
        int killed = Volatile.Read(ref _killedAnswers);
        await BroadcastAsync([(byte)Kind.Kill, .. Encoding.UTF8.GetBytes(_node.Self.Name)]);
        return Volatile.Read(ref _killedAnswers) == killed ? "NOTBUSY No scripts in execution right now." : null;
    }

    /// <summary>Empties the caches of all reachable members.</summary>
    public Task FlushAsync() => BroadcastAsync([(byte)Kind.Flush]);

    public void Dispose() => _subscription.Dispose();

    // A new member asks for a script only when it is called, so a rolling restart would lose the others.
    private async Task HandOverAsync(CancellationToken cancellationToken)
    {
        long startedAt = _server.Time.GetTimestamp();
        foreach ((Script Script, ulong TokenId)[] batch in Cache.ToArray().Chunk(ScriptsPerBatch))
        {
            if (cancellationToken.IsCancellationRequested) return;
            if (_server.Time.GetElapsedTime(startedAt) >= HandOverTimeout) return;
            await Task.WhenAll(batch.Select(each => ShareAsync(each.Script, each.TokenId)));
        }
    }

    private Task ShareAsync(Script script, ulong tokenId)
    {
        Kind kind = script.IsLoaded ? Kind.Add : Kind.AddEvaluated;
        return BroadcastAsync([(byte)kind, .. ScriptCall.EncodeTokenId(tokenId), .. script.Source]);
    }

    private async Task BroadcastAsync(byte[] message)
    {
        try
        {
            await _node.Api.Channels.PublishToMembersAsync(Channel, message);
        }
        catch (CacheException)
        {
            // An unreachable member asks for a script when it needs it.
        }
    }

    private Task ReceiveAsync(ReadOnlyMemory<byte> message)
    {
        switch (message.Span)
        {
            case [(byte)Kind.Add or (byte)Kind.AddEvaluated, .. var added] when added.Length >= IdLength:
                bool isLoaded = message.Span[0] is (byte)Kind.Add;
                Cache.Add(added[IdLength..], BinaryPrimitives.ReadUInt64LittleEndian(added), isLoaded);
                break;
            case [(byte)Kind.Request, .. var request] when request.Length > IdLength + ShaLength:
                if (Cache.Find(request.Slice(IdLength, ShaLength)) is not { } script) break;
                return AnswerAsync(
                    request[(IdLength + ShaLength)..], [(byte)Kind.Add, .. request[..IdLength], .. script.Source]);
            case [(byte)Kind.Flush]:
                Cache.Clear();
                break;
            case [(byte)Kind.Kill, .. var member] when KillOwnScripts():
                return AnswerAsync(member, [(byte)Kind.Killed]);
            case [(byte)Kind.Killed]:
                Interlocked.Increment(ref _killedAnswers);
                break;
        }

        return Task.CompletedTask;
    }

    // Returns false if this node is running no script.
    private bool KillOwnScripts()
    {
        ScriptSupervisor[] running = [.. _server.Features.GetRequired<ScriptEngine>().Running.Keys];
        Array.ForEach(running, static script => script.Kill());
        return running.Length > 0;
    }

    private Task AnswerAsync(ReadOnlySpan<byte> memberName, byte[] answer)
    {
        string member = Encoding.UTF8.GetString(memberName);
        return member == _node.Self.Name ? ReceiveAsync(answer) : _node.Api.Channels.SendAsync(member, Channel, answer);
    }
}
