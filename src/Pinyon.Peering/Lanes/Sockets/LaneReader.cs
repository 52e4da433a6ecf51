namespace Pinyon.Peering.Lanes.Sockets;

/// <summary>
/// Drives a <see cref="LaneClient"/> over a socket: a dedicated thread connects, reads replies and completes the
/// pending requests.
/// </summary>
/// <param name="lane">The connection's protocol state.</param>
/// <param name="member">The member to connect to.</param>
/// <param name="options">The connect timeout, credentials and clock.</param>
/// <param name="watch">Detects continuations that block the reading thread.</param>
internal sealed class LaneReader(LaneClient lane, Member member, LaneOptions options, LaneWatch watch)
{
    private Stream? _stream;

    /// <summary>
    /// The function that starts a reading thread. Tests replace it to simulate a failure to create threads.
    /// </summary>
    public Action<Action, Action<Exception>> StartThread { get; init; } = LaneThread.Start;

    public void Start() => RunOnNewThread(Connect);

    // If the process cannot create another thread, only this connection is closed. The next request tries a new
    // connection.
    private void RunOnNewThread(Action run)
    {
        try
        {
            StartThread(run, lane.End);
        }
        catch (Exception fault)
        {
            lane.End(fault);
        }
    }

    private void Connect()
    {
        _stream = LaneConnector.Connect(member, options);
        lane.Open(_stream);
        ReadOn();
    }

    private void ReadOn()
    {
        var cork = new LaneCork();

        // Uses the system clock, not the one in the options, because it measures how long a real thread is blocked.
        var turn = new LaneTurn(watch, () => TakeOver(cork), TimeProvider.System);
        watch.Add(turn);
        try
        {
            Action<LaneCall> answered = turn.Add;
            bool isOurs = true;
            while (isOurs && !lane.IsOver)
            {
                cork.Release();
                int count = _stream!.Read(lane.Free.Span);
                cork.Hold();
                lane.Receive(count, answered);
                isOurs = turn.HandOver();
            }
        }
        finally
        {
            cork.Release();
            watch.Remove(turn);
            turn.End();
        }
    }

    private void TakeOver(LaneCork blocked)
    {
        RunOnNewThread(ReadOn);
        blocked.Release();
    }
}
