using Pinyon.Membership.Gossip.Messages;

namespace Pinyon.Membership.Gossip;

/// <summary>
/// Queues the rumors that this node is still spreading. The rumors that have been sent least often are sent first.
/// </summary>
/// <param name="table">The member table, which is used to skip rumors that have been superseded.</param>
internal sealed class RumorQueue(MemberTable table)
{
    /// <summary>
    /// One queue for each transmission count: the queue at index i holds the rumors that have been sent i times.
    /// </summary>
    private readonly List<Queue<Rumor>> _queuesBySendCount = [new()];
    private readonly List<(Rumor Rumor, int Sent)> _selected = [];
    private long _addedCount;

    public int Count => _queuesBySendCount.Sum(queue => queue.Count);

    public void Add(Rumor rumor)
    {
        if (++_addedCount % MemberTable.MaxMembers == 0) RemoveSuperseded();
        _queuesBySendCount[0].Enqueue(rumor);
    }

    /// <summary>
    /// Adds the least-sent rumors to <paramref name="rumors"/> until the budget of <paramref name="byteBudget"/> is
    /// used up, and counts their transmission. Discards rumors that are superseded or have reached the retransmission
    /// limit.
    /// </summary>
    public void FillMessage(List<Rumor> rumors, int byteBudget)
    {
        int maxSendCount = GossipParameters.RetransmitMultiplier * (int)Math.Ceiling(Math.Log10(table.LiveCount + 1));
        for (int sendCount = 0; sendCount < _queuesBySendCount.Count && byteBudget > 0; sendCount++)
        {
            while (byteBudget > 0 && _queuesBySendCount[sendCount].TryDequeue(out Rumor? rumor))
            {
                if (sendCount >= maxSendCount || !IsCurrent(rumor)) continue;
                byteBudget -= rumor.Bytes.Length;
                rumors.Add(rumor);
                _selected.Add((rumor, sendCount + 1));
            }
        }

        foreach ((Rumor rumor, int sendCount) in _selected)
        {
            if (sendCount == _queuesBySendCount.Count) _queuesBySendCount.Add(new());
            _queuesBySendCount[sendCount].Enqueue(rumor);
        }

        _selected.Clear();
    }

    private bool IsCurrent(Rumor rumor) => table.Find(rumor.Name)?.IsEquivalentTo(rumor) == true;

    // Removes superseded rumors from all queues. Without this, they would accumulate while new rumors fill every
    // message.
    private void RemoveSuperseded()
    {
        for (int sendCount = 0; sendCount < _queuesBySendCount.Count; sendCount++)
        {
            _queuesBySendCount[sendCount] = new(_queuesBySendCount[sendCount].Where(IsCurrent));
        }
    }
}
