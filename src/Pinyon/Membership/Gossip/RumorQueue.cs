using Pinyon.Membership.Gossip.Messages;

namespace Pinyon.Membership.Gossip;

/// <summary>Rumors that are still passed on, those first that were sent least.</summary>
/// <param name="table">Says which of them are still what this node believes.</param>
internal sealed class RumorQueue(MemberTable table)
{
    /// <summary>Rumors by how often they were sent.</summary>
    private readonly List<Queue<Rumor>> _sent = [new()];
    private readonly List<(Rumor Rumor, int Sent)> _taken = [];
    private long _added;

    public int Count => _sent.Sum(queue => queue.Count);

    public void Add(Rumor rumor)
    {
        if (++_added % MemberTable.MaxMembers == 0) DropOutdated();
        _sent[0].Enqueue(rumor);
    }

    /// <summary>Takes rumors for one message, as long as they fit into a number of bytes.</summary>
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

    // Take never reaches outdated rumors while new ones fill every message.
    private void DropOutdated()
    {
        for (int sent = 0; sent < _sent.Count; sent++) _sent[sent] = new(_sent[sent].Where(IsCurrent));
    }
}
