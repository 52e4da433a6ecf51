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
    /// Adds queued rumors to the outgoing list <paramref name="rumors"/>, least often sent first, until their total
    /// size reaches <paramref name="byteBudget"/> bytes. Each added rumor counts as sent once more. Rumors that are
    /// outdated or have been sent often enough are discarded.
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

    // Removes outdated rumors from all queues. FillMessage discards them only when it reaches them, so they would
    // accumulate as long as newer rumors fill every message.
    private void RemoveSuperseded()
    {
        for (int sendCount = 0; sendCount < _queuesBySendCount.Count; sendCount++)
        {
            _queuesBySendCount[sendCount] = new(_queuesBySendCount[sendCount].Where(IsCurrent));
        }
    }
}
