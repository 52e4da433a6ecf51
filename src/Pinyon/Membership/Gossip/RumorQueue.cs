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
    private readonly List<Queue<Rumor>> _sent = [new()];
    private readonly List<(Rumor Rumor, int Sent)> _taken = [];
    private long _added;

    public int Count => _sent.Sum(queue => queue.Count);

    public void Add(Rumor rumor)
    {
        if (++_added % MemberTable.MaxMembers == 0) DropOutdated();
        _sent[0].Enqueue(rumor);
    }

    /// <summary>
    /// Adds the least-sent rumors to <paramref name="rumors"/> until the budget of <paramref name="bytes"/> is used up,
    /// and counts their transmission. Discards rumors that are superseded or have reached the retransmission limit.
    /// </summary>
    public void Take(List<Rumor> rumors, int bytes)
    {
        int limit = GossipTimes.RetransmitMultiplier * (int)Math.Ceiling(Math.Log10(table.Living + 1));
        for (int sent = 0; sent < _sent.Count && bytes > 0; sent++)
        {
            while (bytes > 0 && _sent[sent].TryDequeue(out Rumor? rumor))
            {
                if (sent >= limit || !IsCurrent(rumor)) continue;
                bytes -= rumor.Bytes.Length;
                rumors.Add(rumor);
                _taken.Add((rumor, sent + 1));
            }
        }

        foreach ((Rumor rumor, int sent) in _taken)
        {
            if (sent == _sent.Count) _sent.Add(new());
            _sent[sent].Enqueue(rumor);
        }

        _taken.Clear();
    }

    private bool IsCurrent(Rumor rumor) => table.Find(rumor.Name)?.Repeats(rumor) == true;

    // Removes superseded rumors from all queues. Without this, they would accumulate while new rumors fill every
    // message.
    private void DropOutdated()
    {
        for (int sent = 0; sent < _sent.Count; sent++) _sent[sent] = new(_sent[sent].Where(IsCurrent));
    }
}
