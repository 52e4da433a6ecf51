using System.Net;
using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Connections;

/// <summary>The state of one client connection, as command handlers see it.</summary>
/// <remarks>
/// A session runs one handler at a time, though not always on the same thread. Other threads may read its properties,
/// and call <see cref="TryPush"/> and <see cref="Close"/>.
/// </remarks>
internal sealed class RespSession
{
    private const string DefaultUser = "default";

    private readonly RespConnection _connection;
    private readonly long _createdAt;
    private Login? _login;

    public RespSession(RespServer server, RespConnection connection, long id, bool isClusterMode)
    {
        Server = server;
        _connection = connection;
        Id = id;
        IsClusterMode = isClusterMode;
        _createdAt = server.Time.GetTimestamp();
    }

    public RespServer Server { get; }

    /// <summary>The session's number, which is unique on this node.</summary>
    public long Id { get; }

    /// <summary>Whether the client has connected to the port for cluster-aware clients.</summary>
    public bool IsClusterMode { get; }

    /// <summary>The name that the client has given its connection, or null.</summary>
    public string? Name { get; set; }

    public string? LibraryName { get; set; }

    public string? LibraryVersion { get; set; }

    /// <summary>The user name that the client sent with its token. It grants nothing.</summary>
    public string User => _login?.User ?? DefaultUser;

    /// <summary>The client's permissions, or null if the client must still authenticate.</summary>
    public IRespGrant? Grant => Server.Options.Authenticator is null ? UnlimitedGrant.Instance : _login?.Grant;

    /// <summary>Selects the client's <see cref="FairShare"/> of each limit that clients share.</summary>
    public ulong TokenId => _login?.TokenId ?? FairShare.OnlyToken;

    public RespProtocol Protocol
    {
        get => _connection.Output.Protocol;
        set => _connection.Output.Protocol = value;
    }

    /// <summary>The number of the selected database.</summary>
    public int Database { get; set; }

    /// <summary>The cache group of the selected database, for which the client's permissions are checked.</summary>
    public string GroupName { get; set; } = PinyonNodeOptions.DefaultGroup;

    /// <summary>Whether the client has subscriptions, which in RESP2 restricts its commands.</summary>
    public bool IsSubscribed { get; set; }

    public ReplyMode ReplyMode { get; set; }

    /// <summary>The state of command families. It is disposed by RESET and when the connection closes.</summary>
    public FeatureSet Features { get; } = new();

    public EndPoint? RemoteEndPoint => _connection.Transport.RemoteEndPoint;

    public EndPoint? LocalEndPoint => _connection.Transport.LocalEndPoint;

    public TimeSpan Age => Server.Time.GetElapsedTime(_createdAt);

    /// <summary>The time since the client last sent anything.</summary>
    public TimeSpan IdleTime => Server.Time.GetElapsedTime(_connection.LastReceivedAt);

    /// <summary>The command that is running, or else the one that ran last.</summary>
    public Command? LastCommand { get; set; }

    public UnconfirmedWrites Writes { get; } = new();

    public long CommandCount { get; set; }

    /// <summary>
    /// The timestamp from which the next command's duration is measured: the end of the previous timed command or
    /// window, or the time at which the connection resumed dispatching.
    /// </summary>
    public long NextCommandStartsAt { get; set; }

    /// <summary>The number of calls of <see cref="FlushAsync"/>. A reply cannot be undone after such a call.</summary>
    public long FlushCount => _connection.FlushCount;

    /// <summary>The size of the received commands that have not run yet.</summary>
    public int InputBytes => Math.Max(_connection.Input.Length, 0);

    /// <summary>The size of the unsent replies and push messages.</summary>
    public int OutputBytes => Math.Max(_connection.Output.Length, 0) + _connection.Pushes.Length;

    /// <summary>The total size of the replies and push messages that have been written, sent or not.</summary>
    public long WrittenBytes => _connection.BytesSent + _connection.Output.Length;

    /// <summary>The memory of the buffer budget that the received commands occupy.</summary>
    public int ReservedInputBytes => _connection.Input.ReservedBytes;

    /// <summary>The memory of the buffer budget that queued commands and watched keys occupy.</summary>
    public long ReservedQueueBytes { get; set; }

    /// <summary>The memory of the commands that are completing asynchronously.</summary>
    public CommandMemory Memory => _connection.Memory;

    /// <summary>Sends the connection's output, and then bytes that are not copied into it.</summary>
    public IByteSink Sink => _connection;

    /// <summary>A token that is cancelled when the connection is closed.</summary>
    public CancellationToken Closed => _connection.Closed;

    /// <summary>Cancelled when the connection closes, or shortly after the client has stopped sending.</summary>
    public CancellationToken Disconnected => _connection.Disconnected;

    /// <summary>Whether a distributed transaction is open. <see cref="FlushAsync"/> then does nothing.</summary>
    public bool HoldsLocks { get; set; }

    /// <summary>Returns a received command in a form that can be run later. A large command is not copied.</summary>
    public StoredCommand Store(CommandArguments arguments) => arguments.Store(_connection.Input);

    /// <summary>Returns a received command in a form that is valid until the pending commands have completed.</summary>
    public StoredCommand Borrow(CommandArguments arguments) => arguments.Borrow(_connection.Input);

    /// <summary>Returns the error reply if the client may not run a command on the selected database.</summary>
    public string? FindAccessError(Command command, in CommandArguments arguments)
    {
        if (Grant is not { } grant) return command.Has(CommandFlags.NoAuth) ? null : "NOAUTH Authentication required.";
        RespPermissions required = command.GetPermissions(arguments);
        if (required is RespPermissions.None) return null;
        bool isAllowed = command.IsNodeWide ? grant.AllowsNode(required) : grant.AllowsGroup(GroupName, required);
        return isAllowed ? null : Describe(command, required, GroupName);

        static string Describe(Command refused, RespPermissions missing, string group)
        {
            string scope = refused.IsNodeWide ? "the whole node" : $"the cache group '{group}'";
            return $"NOPERM this user has no permissions to run the '{refused.Name}' command; its token needs "
                + $"'{missing.ToString().ToLowerInvariant()}' for {scope}";
        }
    }

    /// <summary>Gives the session a token's permissions. An unknown token changes nothing and returns false.</summary>
    public bool TryAuthenticate(string? user, string token)
    {
        if (Server.Options.Authenticator is not { } authenticator) return true;
        if (LogIn(authenticator, user, token) is not { } login)
        {
            authenticator.OnWrongToken(RemoteEndPoint);
            return false;
        }

        _login = login;
        return true;
    }

    /// <summary>Counts the connection against its token's share. If that is used up, logs the client out.</summary>
    public bool TryTakeConnectionPermit()
    {
        Features.Remove<ConnectionPermit>();
        FairShare share = Server.ConnectionPermits.GetShare(TokenId);
        bool isTaken = share.TryReserve(1);
        if (isTaken) Features.Set(new ConnectionPermit(share));
        else _login = null;
        return isTaken;
    }

    /// <summary>Updates the permissions if the tokens have changed. Returns false if the token is revoked.</summary>
    public bool TryRenewGrant()
    {
        if (_login is not { } login || Server.Options.Authenticator is not { } authenticator) return true;
        if (login.Version == authenticator.Version) return true;
        Login? renewed = LogIn(authenticator, login.User, login.Token);
        bool isCurrent = ReferenceEquals(Interlocked.CompareExchange(ref _login, renewed, login), login);
        return renewed is not null || !isCurrent;
    }

    /// <summary>Returns the session to the state of a new connection, as RESET does.</summary>
    public void Reset()
    {
        Features.Clear();
        _login = null;
        Name = null;
        Protocol = RespProtocol.Resp2;
        Database = 0;
        GroupName = PinyonNodeOptions.DefaultGroup;
        IsSubscribed = false;
        ReplyMode = ReplyMode.On;
    }

    /// <summary>
    /// Queues a message that is encoded for <see cref="Protocol"/>. It is sent between two replies, and never before
    /// the reply of a command that is in progress. The caller may hold locks.
    /// </summary>
    /// <returns>False if the connection is closed, or is closed now because its client reads too slowly.</returns>
    public bool TryPush(PushMessage message) => _connection.TryPush(message);

    /// <summary>Writes the queued push messages now, so that they precede the running command's reply.</summary>
    public void WritePushes(RespWriter reply) => _connection.MovePushesTo(reply);

    /// <summary>
    /// Sends the connection's output, and waits until little of it is unsent. Only a command that is completing
    /// asynchronously may call this. Earlier values of <see cref="RespWriter.Length"/> become invalid.
    /// </summary>
    /// <exception cref="OperationCanceledException">The connection is closed.</exception>
    public ValueTask FlushAsync() => HoldsLocks ? default : _connection.FlushAsync();

    /// <summary>
    /// Frees most of the output buffer before a command waits, by sending its replies unless they are few. Unlike
    /// <see cref="FlushAsync"/>, this method never waits for the client.
    /// </summary>
    public void TrimOutput() => _connection.TrimOutput();

    /// <summary>Runs no further command, and closes the connection when all replies have been sent.</summary>
    public void CloseAfterReply() => _connection.CloseAfterReply();

    /// <summary>Closes the connection without sending the remaining replies.</summary>
    public void Close() => _connection.Close();

    private static Login? LogIn(IRespAuthenticator authenticator, string? user, string token)
    {
        object version = authenticator.Version;
        if (authenticator.Authenticate(token) is not { } grant) return null;
        ulong id = authenticator.HasSeveralTokens ? FairShare.GetTokenId(grant.TokenName!) : FairShare.OnlyToken;
        return new Login(user, token, grant, version, id);
    }

    private sealed record Login(string? User, string Token, IRespGrant Grant, object Version, ulong TokenId);

    private sealed class ConnectionPermit(FairShare share) : IDisposable
    {
        public void Dispose() => share.Release(1);
    }
}

/// <summary>Says whether a session's replies are sent, as CLIENT REPLY selects.</summary>
internal enum ReplyMode : byte
{
    On,
    Off,

    /// <summary>Only the reply of the next command is dropped.</summary>
    Skip,
}
