namespace Pinyon.Peering.Lanes.Sockets;

/// <summary>Carries the client side of a lane: one thread connects, reads, and completes the calls.</summary>
/// <param name="lane">The lane.</param>
/// <param name="member">The member.</param>
/// <param name="options">Limits and clock.</param>
/// <param name="watch">Detects callers that block the thread.</param>
internal sealed class LaneReader(LaneClient lane, Member member, LaneOptions options, LaneWatch watch)
{
    private Stream? _stream;

    /// <summary>Starts a thread; tests let it fail.</summary>
    public Action<Action, Action<Exception>> StartThread { get; init; } = LaneThread.Start;

    public void Start() => RunOnNewThread(Connect);

    // At the process's limit of threads only this lane ends, and the next call tries a new one.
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

        // The system's clock: it measures how long threads are blocked, not how long calls take.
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
