using System.Buffers;
using System.Net;
using System.Runtime.CompilerServices;
using Pinyon.Reports;
using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Connections;

/// <summary>Moves one client's bytes between its transport and its <see cref="CommandDispatcher"/>.</summary>
/// <remarks>
/// <para>
/// One asynchronous loop owns both buffers, so they need no lock, and it releases them before it waits. Other threads
/// only set a flag or queue a push message, and then wake the loop. See
/// docs/internals/decisions.md#redis-connections.
/// </para>
/// <para>
/// Some clients write a whole pipeline before they read any reply, so a server that stopped reading at a full output
/// would deadlock with them. This connection keeps reading, and stores whichever is smaller: it runs commands while the
/// unsent replies are shorter than the waiting commands, and otherwise lets the commands accumulate.
/// </para>
/// <para>
/// While it waits for other members or for memory, a connection holds only its allowance without a reservation: either
/// <see cref="ReadBytes"/> of input and a small pipeline, or one command of up to
/// <see cref="ByteBuffer.MaxUncountedBytes"/>.
/// </para>
/// </remarks>
internal sealed class RespConnection : IByteSink, IDisposable
{
    /// <summary>The size of the replies after which they are sent although more commands have arrived.</summary>
    public const int FlushBytes = 24 << 10;

    /// <summary>The capacity of the input buffer, unless a command needs more.</summary>
    public const int ReadBytes = 16 << 10;

    /// <summary>The size of the unsent replies that a connection keeps while it waits for its commands.</summary>
    public const int MaxIdleOutputBytes = ByteBuffer.MinCapacity;

    private const int MinReadBytes = 2 << 10;

    /// <summary>The largest ratio of the input buffer's capacity to the received part of a command.</summary>
    private const int MaxGrowthFactor = 16;

    /// <summary>The size of the commands that one turn of the loop dispatches at most.</summary>
    private const int MaxTurnBytes = 64 << 10;

    /// <summary>The turns after which a connection that never has to wait leaves its thread to others.</summary>
    private const int MaxConsecutiveTurns = 8;

    private const long NotStalled = long.MaxValue;

    private readonly RespServer _server;
    private readonly CommandDispatcher _dispatcher;
    private readonly ConnectionSignal _signal;
    private readonly DisconnectMonitor _disconnect;
    private readonly CancellationTokenSource _closed = new();
    private readonly LinkedListNode<RespConnection> _placeInQueue;
    private InputQueue? _inputQueue;
    private volatile string? _finalError;
    private volatile bool _isClosing;
    private bool _isClosed;
    private bool _hasInputEnded;
    private int _turns;

    // The output length, the input length and the timestamp at which the current turn of the loop ends.
    private int _turnMaxOutput;
    private int _turnMinInput;
    private long _turnEndsAt;

    /// <summary>The reservation that <see cref="BeginStall"/> has made.</summary>
    private int _stallBytes;

    /// <summary>The reservation that <see cref="TryDeferSend"/> has made.</summary>
    private int _deferredBytes;

    public RespConnection(RespServer server, IConnectionTransport transport, long id, bool isClusterMode)
    {
        _server = server;
        _placeInQueue = new LinkedListNode<RespConnection>(this);
        _disconnect = new DisconnectMonitor(server.Time);
        _signal = new ConnectionSignal { OnInputEnded = _disconnect.OnInputEnded };
        Transport = transport;
        Input = new ByteBuffer(server.Buffers);
        Output = new RespWriter(RespProtocol.Resp2, server.Buffers);
        Pushes = new PushQueue(server.Buffers, server.Options.MaxPushBytes);
        LastReceivedAt = server.Time.GetTimestamp();
        Closed = _closed.Token;
        Watchdog = new ConnectionWatchdog(this);
        Session = new RespSession(server, this, id, isClusterMode);
        Memory = new CommandMemory(Session);
        _dispatcher = new CommandDispatcher(Session, server.CreateExecutor(Session), Output);
    }

    public RespSession Session { get; }

    public ConnectionWatchdog Watchdog { get; }

    public IConnectionTransport Transport { get; }

    public ByteBuffer Input { get; }

    public RespWriter Output { get; }

    public PushQueue Pushes { get; }

    public CommandMemory Memory { get; }

    public CancellationToken Closed { get; }

    /// <inheritdoc cref="RespSession.Disconnected"/>
    public CancellationToken Disconnected => _disconnect.Token;

    public long BytesReceived { get; private set; }

    public long BytesSent { get; private set; }

    /// <inheritdoc cref="RespSession.FlushCount"/>
    public long FlushCount { get; private set; }

    /// <summary>The timestamp at which bytes last arrived.</summary>
    public long LastReceivedAt { get; private set; }

    /// <summary>Whether the connection still runs commands.</summary>
    public bool IsOpen => !_isClosing;

    /// <summary>Whether commands are completing asynchronously.</summary>
    public bool IsExecuting { get; private set; }

    /// <summary>Whether the connection waits for the rest of a command, or for the client to read.</summary>
    public bool IsTransferring { get; private set; }

    /// <summary>Whether the client has nothing to read, and the budget has no room for more of its command.</summary>
    public bool IsWaitingForMemory { get; private set; }

    /// <summary>The <see cref="InputQueue.Departures"/> of the queue in which the connection waits, or 0.</summary>
    public long QueueDepartures => _inputQueue?.Departures ?? 0;

    /// <summary>Whether the last reply has been sent, and the connection only waits for the client to close.</summary>
    public bool IsLingering { get; private set; }

    /// <summary>Whether the connection has waited with unsent replies, and has sent no bytes since.</summary>
    public bool IsStalled => StalledAt != NotStalled;

    /// <summary>The timestamp since which <see cref="IsStalled"/> has been true.</summary>
    public long StalledAt { get; private set; } = NotStalled;

    public bool HoldsBudget => IsStalled || Input.IsCounted || Output.Buffer.IsCounted || Pushes.IsCounted;

    /// <summary>The memory of the buffer budget, without its spare, that closing the connection would free.</summary>
    public long ReservedBytes =>
        (long)Input.ReservedBytes + Output.Buffer.ReservedBytes + Pushes.ReservedBytes + _stallBytes;

    private bool IsClosed => Volatile.Read(ref _isClosed);

    /// <summary>Serves the client until the connection closes. The task never fails.</summary>
    public async Task RunAsync()
    {
        using IDisposable tracking = _server.Node.Api.ClientLoads.Track("redis", GetClientName, GetUsage);
        try
        {
            Transport.Start(_signal);
            bool continuesTurn = false;
            while (IsOpen)
            {
                // 1. Run the commands that have arrived, and wait for those that could not complete at once.
                bool needsInput = DispatchCommands(continuesTurn);
                continuesTurn = false;
                if (_dispatcher.HasPending)
                {
                    IsTransferring = false;
                    IsExecuting = true;
                    _dispatcher.Parser.Trim();
                    Input.ShrinkIfUncounted(maxKeptCapacity: ReadBytes);
                    TrimOutput();
                    ValueTask completion = _dispatcher.CompleteAsync();
                    bool hasWaited = !completion.IsCompleted;
                    await completion;
                    IsExecuting = false;
                    Input.EndLoan();
                    Memory.Release();
                    _dispatcher.EndCommand();

                    // More commands may have been received while a long reply waited for the client to read.
                    needsInput = Input.Length == 0;
                    continuesTurn = !hasWaited && !needsInput && TryContinueTurn();
                }

                // 2. Send their replies together. A pending command that has not waited, such as a local EXEC, also
                //    shares its send with the commands after it.
                _disconnect.OnProgress();
                Input.Trim();
                if (continuesTurn) continue;
                if (Output.Length > 0 && TryDeferSend())
                {
                    await _signal.WaitAsync();
                    EndDeferral();
                }

                Send();
                if (!IsOpen || (needsInput && _hasInputEnded)) break;

                // 3. Continue with the remaining work or with new input, or else wait.
                bool canWrite = CanWriteMore();
                bool hasWork = canWrite && (!needsInput || Pushes.Length > 0);
                bool hasReceived = (needsInput || !canWrite) && Receive();
                await (hasWork || hasReceived ? YieldIfBusyAsync() : WaitAsync());
            }

            await FinishAsync();
        }
        catch (BufferLimitException)
        {
            Close();
            _server.OnLimitExceeded(Session, "its replies did not fit the buffer memory");
        }
        catch (Exception exception)
        {
            bool isExpected = IsClosed && exception is OperationCanceledException;
            if (!isExpected) ConnectionLog.CommandFailed(_server.Logger, exception, Session.RemoteEndPoint);
        }
    }

    /// <inheritdoc cref="RespSession.FlushAsync"/>
    public async ValueTask FlushAsync()
    {
        FlushCount++;
        bool isMuted = _dispatcher.DropMutedReply();
        while (!isMuted && !IsClosed)
        {
            Send();
            if (CanWriteMore()) break;
            if (!Receive()) await WaitAsync();
        }

        IsTransferring = false;
        if (IsClosed) throw new OperationCanceledException(Closed);
    }

    /// <inheritdoc/>
    /// <remarks>Only a command that may call <see cref="FlushAsync"/> may call this method.</remarks>
    public int Send(in ReadOnlySequence<byte> bytes)
    {
        if (Session.HoldsLocks || _dispatcher.DropMutedReply() || IsClosed) return 0;
        FlushCount++;
        int headLength = Output.Length;
        int sent = Transport.SendSegments(Output.WrittenSpan, bytes);
        if (sent > 0) OnSent(sent);
        return Math.Max(sent - headLength, 0);
    }

    /// <inheritdoc cref="RespSession.TrimOutput"/>
    public void TrimOutput()
    {
        if (Output.Buffer.Capacity <= MaxIdleOutputBytes) return;
        if (Output.Length > MaxIdleOutputBytes && !Session.HoldsLocks && !_dispatcher.DropMutedReply())
        {
            FlushCount++;
            Send();
        }

        Output.Buffer.Trim();
        Output.Buffer.ShrinkIfUncounted(MaxIdleOutputBytes);
    }

    /// <inheritdoc cref="RespSession.TryPush"/>
    public bool TryPush(PushMessage message)
    {
        if (!IsOpen) return false;
        if (!Pushes.TryEnqueue(message, out bool wasEmpty))
        {
            CloseSlowSubscriber();
            return false;
        }

        // A stalled connection must look at the budget again when its queue grows.
        if (wasEmpty || (Pushes.IsCounted && _server.IsOverdrawn)) Wake();
        return true;
    }

    /// <inheritdoc cref="RespSession.WritePushes"/>
    public void MovePushesTo(RespWriter writer)
    {
        if (!Pushes.TryMoveTo(writer)) CloseSlowSubscriber();
    }

    /// <summary>Returns whether another command may run in this turn. If so, writes the queued push messages.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryContinueTurn()
    {
        bool isFull = Output.Length >= _turnMaxOutput || Input.Length <= _turnMinInput;
        bool isOverdue = Session.NextCommandStartsAt > _turnEndsAt;
        if (isOverdue) _turns = MaxConsecutiveTurns;
        if (!IsOpen || isFull || isOverdue) return false;
        WritePushesIfIdle();
        return true;
    }

    public void Wake() => _signal.Set();

    /// <inheritdoc cref="RespSession.CloseAfterReply"/>
    public void CloseAfterReply()
    {
        _isClosing = true;
        Wake();
    }

    /// <summary>
    /// Closes the connection because its client has exceeded a limit. A client that has read all its replies is sent
    /// the reason as an error.
    /// </summary>
    /// <param name="code">The error's code, such as <c>ERR</c>.</param>
    /// <param name="reason">A clause about the client, such as "it stopped reading its replies".</param>
    public void CloseForLimit(string code, string reason)
    {
        if (IsClosed || IsLingering) return;
        bool isFirstAttempt = IsOpen;
        if (isFirstAttempt) _server.OnLimitExceeded(Session, reason);
        if (isFirstAttempt && Output.Length == 0)
        {
            _finalError = $"{code} the node closed this connection because {reason}";
            CloseAfterReply();
        }
        else
        {
            Close();
        }
    }

    public void CloseStalledReader() =>
        CloseForLimit("ERR", "it did not read its replies while the buffer memory was used up");

    /// <inheritdoc cref="RespSession.Close"/>
    public void Close()
    {
        if (Interlocked.Exchange(ref _isClosed, true)) return;
        CloseAfterReply();
        _ = CancelSoonAsync();
    }

    /// <summary>Releases everything that the connection holds, after <see cref="RunAsync"/> has completed.</summary>
    public void Dispose()
    {
        Close();
        Transport.Dispose();
        Pushes.Close();
        Input.Clear();
        Output.Dispose();
        EndStall();
        LeaveInputQueue();
        Memory.Release();
        Session.Features.Clear();
        _dispatcher.Dispose();
    }

    /// <summary>Cancels <see cref="Closed"/> outside the caller's stack, which may hold locks.</summary>
    private async Task CancelSoonAsync()
    {
        await Task.Yield();
#pragma warning disable CA1849, MA0042 // CancelAsync would use the thread pool, which virtual time does not allow.
        _closed.Cancel();
        _disconnect.OnClosed();
#pragma warning restore CA1849, MA0042
        _closed.Dispose();
    }

    private string? GetClientName() =>
        Session.Grant?.TokenName ?? Session.Name ?? (Session.RemoteEndPoint as IPEndPoint)?.Address.ToString();

    private ClientUsage GetUsage()
    {
        bool isProbe = Session is { CommandCount: 1, LastCommand.Name: "ping" };
        return new(isProbe ? 0 : Session.CommandCount, BytesReceived, BytesSent);
    }

    private void CloseSlowSubscriber()
    {
        // The publisher may hold locks, under which nothing is logged.
        if (IsOpen) _ = ReportAsync();
        Close();

        async Task ReportAsync()
        {
            await IoThread.LeaveAsync();
            _server.OnLimitExceeded(Session, "it read its push messages too slowly");
        }
    }

    /// <summary>Dispatches commands until one has to wait, or the turn has done its share of work.</summary>
    /// <returns>True if the input has no further complete command.</returns>
    private bool DispatchCommands(bool continuesTurn)
    {
        if (!CanWriteMore()) return false;
        if (!continuesTurn) BeginTurn();
        WritePushesIfIdle();
        while (Input.Length > 0)
        {
            DispatchResult result = _dispatcher.DispatchWindow(this);
            bool continues = TryContinueTurn();
            if (result is not DispatchResult.Dispatched) return result is DispatchResult.NeedsInput;
            if (!continues) break;
        }

        return Input.Length == 0;
    }

    private void BeginTurn()
    {
        if (Input.Length > 0) Session.NextCommandStartsAt = _server.Time.GetTimestamp();
        _turnMaxOutput = Output.Length < FlushBytes ? FlushBytes : Output.Length + FlushBytes;
        _turnMinInput = Input.Length - MaxTurnBytes;
        _turnEndsAt = Session.NextCommandStartsAt + TimeSlice.GetTicks(_server.Time);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void WritePushesIfIdle()
    {
        if (Pushes.Length > 0 && !_dispatcher.HasPending) MovePushesTo(Output);
    }

    /// <summary>Returns whether more replies may be produced before the client has read the earlier ones.</summary>
    private bool CanWriteMore()
    {
        if (Output.Length < FlushBytes) return true;
        bool savesMemory = Input.IsCounted && Output.Length < Input.Length;
        return savesMemory && Output.Buffer.TryEnsureFree(2 * FlushBytes);
    }

    /// <summary>Returns whether the replies wait until other connections have run. Many replies need memory.</summary>
    private bool TryDeferSend()
    {
        int bytes = Output.Buffer.Capacity;
        if (bytes <= MaxIdleOutputBytes) return Transport.TryDeferSend();
        if (!_server.TryReserveForSpeed(bytes)) return false;

        _deferredBytes = bytes;
        if (Transport.TryDeferSend()) return true;
        EndDeferral();
        return false;
    }

    private void EndDeferral()
    {
        if (_deferredBytes > 0) _server.Buffers.Release(_deferredBytes);
        _deferredBytes = 0;
    }

    private void Send()
    {
        while (Output.Length > 0)
        {
            int sent = Transport.Send(Output.WrittenSpan);
            if (sent == IConnectionTransport.Ended) Close();
            if (sent <= 0) return;
            OnSent(sent);
        }
    }

    private void OnSent(int count)
    {
        BytesSent += count;
        _disconnect.OnProgress();
        EndStall();
        Output.Buffer.Consume(Math.Min(count, Output.Length));
    }

    /// <summary>Reads once from the transport. Returns true if bytes arrived or the input has just ended.</summary>
    private bool Receive()
    {
        IsWaitingForMemory = false;
        bool hasRoom = !_hasInputEnded && Transport.CanReceive && TryMakeRoomForInput();
        if (!IsWaitingForMemory) LeaveInputQueue();
        if (!hasRoom) return false;

        int received = Transport.Receive(GetReceiveSpan());
        _hasInputEnded = received == IConnectionTransport.Ended;
        if (received <= 0) return _hasInputEnded;

        Input.Advance(received);
        BytesReceived += received;
        LastReceivedAt = _server.Time.GetTimestamp();
        return true;
    }

    private bool TryMakeRoomForInput()
    {
        if (Input.Length == 0) return Input.TryEnsureFree(ReadBytes);

        // A client without a token must not take memory from the budget.
        if (Session.Grant is null && Input.Length > CommandLimits.MaxUnauthenticatedBytes + MinReadBytes) return false;
        if (Input.Length >= _server.Options.MaxWaitingCommandBytes && !CanWriteMore()) return false;
        if (Input.Capacity < ReadBytes) return Input.TryEnsureFree(ReadBytes - Input.Length);

        // Doubling copies a large value again and again, but keeps a client from taking memory that it does not fill.
        // While memory is scarce, a command gets all of it or none, because the parts of many would fill the budget.
        int expectedBytes = _dispatcher.Parser.ExpectedBytes;
        int missingBytes = expectedBytes - Input.Length;
        int maxUsefulCapacity = missingBytes > 0 ? expectedBytes + ReadBytes : int.MaxValue;
        bool growsAtOnce = missingBytes > MinReadBytes && expectedBytes <= MaxGrowthFactor * (long)Input.Length;
        if (growsAtOnce && _server.HasSpareMemory(expectedBytes)) Input.TryEnsureFree(missingBytes, maxUsefulCapacity);
        bool needsAll = missingBytes > 0 && Input.Length > ReadBytes - MinReadBytes && !_server.HasSpareMemory();
        int bytes = needsAll ? missingBytes : MinReadBytes;
        if (Input.FreeSpan.Length >= Math.Min(bytes, MinReadBytes)) return true;

        if (IsFirstInQueue((long)Input.Length + bytes))
        {
            if (Input.TryEnsureFree(bytes, maxUsefulCapacity)) return true;

            // Try once more after registering, because memory may have been released in between.
            _server.Buffers.NotifyOnRelease(Wake);
            if (Input.TryEnsureFree(bytes, maxUsefulCapacity)) return true;
        }

        IsWaitingForMemory = Output.Length == 0;
        return false;
    }

    /// <summary>Returns whether the input may try to grow to a size. Otherwise the connection is woken later.</summary>
    private bool IsFirstInQueue(long bytes)
    {
        // The first in the queue may need the memory of an input that is counted already. And a connection with unsent
        // replies would make the queue wait for its client.
        if (bytes <= ByteBuffer.MaxUncountedBytes || Input.IsCounted || Output.Length > 0) return true;
        _inputQueue ??= _server.GetInputQueue(bytes);
        return _inputQueue.Join(_placeInQueue);
    }

    private void LeaveInputQueue()
    {
        _inputQueue?.Leave(_placeInQueue);
        _inputQueue = null;
    }

    /// <summary>
    /// Returns the space for the next read. While memory is scarce, an uncounted buffer that has grown for one command
    /// receives little more than that command, so that it can shrink while the command runs.
    /// </summary>
    private Span<byte> GetReceiveSpan()
    {
        Span<byte> free = Input.FreeSpan;
        if (Input.Capacity <= ReadBytes || Input.IsCounted || _server.HasSpareMemory()) return free;
        int wantedLength = Math.Max(Math.Max(_dispatcher.Parser.ExpectedBytes, Input.Length) + MinReadBytes, ReadBytes);
        return free[..Math.Min(wantedLength - Input.Length, free.Length)];
    }

    private ValueTask YieldIfBusyAsync()
    {
        if (++_turns < MaxConsecutiveTurns) return ValueTask.CompletedTask;
        _turns = 0;
        Output.Buffer.Trim();
        return YieldAsync();

        static async ValueTask YieldAsync() => await Task.Yield();
    }

    /// <summary>
    /// Counts the small buffers, and the values that running commands have read ahead, against the budget. They need no
    /// reservation while they are in use only briefly, but a client that does not read would keep them.
    /// </summary>
    private void BeginStall()
    {
        if (!IsStalled) StalledAt = _server.Time.GetTimestamp();
        int bytes = (2 * ByteBuffer.MaxUncountedBytes) + (IsExecuting ? CommandMemory.UnreservedBytes : 0);
        if (bytes > _stallBytes)
        {
            // Closed connections keep their memory until they next run, so closing others alone would not bound it.
            MemoryBudget buffers = _server.Buffers;
            if (buffers.TryReserveUpTo(bytes - _stallBytes, 2 * buffers.MaxBytes)) _stallBytes = bytes;
            else CloseStalledReader();
        }

        _server.CloseStalledReadersIfOverdrawn();
    }

    private void EndStall()
    {
        if (!IsStalled) return;
        StalledAt = NotStalled;
        _server.Buffers.Release(_stallBytes);
        _stallBytes = 0;
    }

    /// <summary>Releases the memory that the connection does not need while it waits, and waits for work.</summary>
    private ValueTask WaitAsync()
    {
        // The input's reservation also covers the stored form of a large command that is still running.
        if (!IsExecuting) Input.Trim();
        Output.Buffer.Trim();
        _dispatcher.Parser.Trim();
        IsTransferring = Input.Length > 0 || Output.Length > 0;
        if (Output.Length > 0) BeginStall();

        ValueTask wait = _signal.WaitAsync();
        if (wait.IsCompleted)
        {
            wait.GetAwaiter().GetResult();
            return YieldIfBusyAsync();
        }

        _turns = 0;
        return wait;
    }

    /// <summary>
    /// Sends the remaining replies. If the client is still sending, then discards its input for a while, because
    /// closing a socket with unread input resets the connection, and the client could lose the replies.
    /// </summary>
    private async Task FinishAsync()
    {
        _isClosing = true;
        Session.Features.Clear();
        if (_finalError is { } error) Output.WriteError(error);
        bool isClientSending = Input.Length > 0;
        while (!IsClosed)
        {
            Input.Clear();
            Send();
            if (Output.Length == 0 && !IsLingering)
            {
                IsLingering = true;
                Transport.EndSending();
            }

            bool hasReceived = Receive();
            isClientSending = (isClientSending || hasReceived) && !_hasInputEnded;
            if (IsLingering && !isClientSending) return;
            await (hasReceived ? YieldIfBusyAsync() : WaitAsync());
        }
    }
}
