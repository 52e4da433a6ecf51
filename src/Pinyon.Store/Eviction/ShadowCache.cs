using System.Numerics;

namespace Pinyon.Store.Eviction;

/// <summary>
/// A small simulated cache that stores only key fingerprints, used to measure the hits that one W-TinyLFU configuration
/// would achieve. It follows the rules of <see cref="WTinyLfuPolicy"/>, with a capacity in entries.
/// </summary>
internal sealed class ShadowCache
{
    // The simulated cache is stored in parallel arrays, and a "node" is an index into them. Nodes 1 to _nodeCapacity
    // hold entries. The last three nodes are the sentinels of three circular lists: W-TinyLFU's window, probation and
    // protected queues.
    //
    // A node uses 13 bytes: 4 for the key's fingerprint, 2 + 2 for the queue links, 2 for the hash chain link, 2 for a
    // hash chain head, and 1 for the state. The state's low two bits hold the request frequency (1 to 3), and the bits
    // above them hold one of the following queue numbers.
    private const int Window = 0;
    private const int Probation = 1;
    private const int Protected = 2;
    private const int QueueCount = 3;
    private const int QueueShift = 2;
    private const int FrequencyMask = (1 << QueueShift) - 1;

    private readonly int _nodeCapacity;
    private readonly uint[] _fingerprints;
    private readonly ushort[] _previous;
    private readonly ushort[] _next;
    private readonly ushort[] _chain;
    private readonly ushort[] _heads;
    private readonly byte[] _states;
    private readonly int[] _counts = new int[QueueCount];
    private readonly double _windowFraction;
    private int _capacity;
    private int _windowSize;
    private int _protectedSize;
    private ushort _free;
    private AdmissionPolicy _admission;

    /// <summary>Creates an empty shadow cache.</summary>
    /// <param name="maxCapacity">The maximum value to which <see cref="Capacity"/> will be set.</param>
    /// <param name="parameters">The window size and admission mode to simulate.</param>
    public ShadowCache(int maxCapacity, WTinyLfuParameters parameters)
    {
        _windowFraction = parameters.WindowFraction;
        _admission = new AdmissionPolicy(parameters.IsStrict);
        _nodeCapacity = maxCapacity + 1;
        int nodes = _nodeCapacity + 1 + QueueCount;
        _fingerprints = new uint[nodes];
        _previous = new ushort[nodes];
        _next = new ushort[nodes];
        _chain = new ushort[nodes];
        _states = new byte[nodes];
        _heads = new ushort[BitOperations.RoundUpToPowerOf2((uint)maxCapacity)];
        for (int queue = 0; queue < QueueCount; queue++)
        {
            _previous[GetSentinel(queue)] = _next[GetSentinel(queue)] = GetSentinel(queue);
        }

        for (int node = 1; node <= _nodeCapacity; node++) Free(node);
    }

    public long Bytes => _fingerprints.Length * 11L + _heads.Length * 2L;

    public int Count => _counts[Window] + _counts[Probation] + _counts[Protected];

    /// <summary>
    /// The maximum number of entries in the shadow cache. Setting it also resizes the window and the protected queue.
    /// </summary>
    public int Capacity
    {
        get => _capacity;
        set
        {
            _capacity = Math.Clamp(value, 1, _nodeCapacity - 1);
            _windowSize = Math.Clamp((int)Math.Round(_windowFraction * _capacity), 1, _capacity);
            _protectedSize = (int)(WTinyLfuPolicy.ProtectedFraction * (_capacity - _windowSize));
        }
    }

    /// <summary>
    /// Simulates a request: records a hit if the key is cached, and otherwise adds the key and evicts as needed.
    /// </summary>
    /// <param name="fingerprint">The key's fingerprint.</param>
    /// <param name="frequency">The key's recent request frequency, including this request. Used only on a miss.</param>
    /// <returns>True for a hit, false for a miss.</returns>
    public bool Access(uint fingerprint, int frequency)
    {
        int node = Find(fingerprint);
        if (node != 0)
        {
            RecordHit(node);
            return true;
        }

        node = _free;
        _free = _chain[node];
        _fingerprints[node] = fingerprint;
        _states[node] = (byte)frequency;
        ref ushort head = ref GetChainHead(fingerprint);
        _chain[node] = head;
        head = (ushort)node;
        Link(node, Window);
        while (Count <= _capacity && _counts[Window] > _windowSize) MoveToQueue(GetBack(Window), Probation);
        while (Count > _capacity) Evict(SelectVictim());
        return false;
    }

    private ushort GetSentinel(int queue) => (ushort)(_nodeCapacity + 1 + queue);

    private int GetBack(int queue) => _previous[GetSentinel(queue)];

    private ref ushort GetChainHead(uint fingerprint) =>
        ref _heads[(fingerprint * 0x85EB_CA6B) >> 7 & (uint)(_heads.Length - 1)];

    private int Find(uint fingerprint)
    {
        int node = GetChainHead(fingerprint);
        while (node != 0 && _fingerprints[node] != fingerprint) node = _chain[node];
        return node;
    }

    private int GetQueue(int node) => _states[node] >> QueueShift;

    private int GetFrequency(int node) => _states[node] & FrequencyMask;

    private void RecordHit(int node)
    {
        if (GetFrequency(node) < FrequencySketch.MaxFrequency) _states[node]++;
        if (GetQueue(node) == Window) MoveToQueue(node, Window);
        else Protect(node);
    }

    private void Protect(int node)
    {
        MoveToQueue(node, Protected);
        while (_counts[Protected] > _protectedSize) MoveToQueue(GetBack(Protected), Probation);
    }

    private int SelectVictim()
    {
        int victim = GetBack(_counts[Probation] > 0 ? Probation : Protected);
        if (victim == GetSentinel(Protected)) return GetBack(Window);
        if (_counts[Window] <= _windowSize) return victim;
        int candidate = GetBack(Window);
        switch (_admission.Decide(GetFrequency(candidate), GetFrequency(victim)))
        {
            case AdmissionDecision.Admit:
                MoveToQueue(candidate, Probation);
                return victim;
            case AdmissionDecision.RejectAndAge:
                if (GetFrequency(victim) > 0) _states[victim]--;
                Protect(victim);
                break;
        }

        return candidate;
    }

    private void Evict(int node)
    {
        Unlink(node);
        ref ushort link = ref GetChainHead(_fingerprints[node]);
        while (link != node) link = ref _chain[link];
        link = _chain[node];
        Free(node);
    }

    private void Free(int node)
    {
        _chain[node] = _free;
        _free = (ushort)node;
    }

    private void MoveToQueue(int node, int queue)
    {
        Unlink(node);
        Link(node, queue);
    }

    private void Link(int node, int queue)
    {
        ushort sentinel = GetSentinel(queue);
        ushort first = _next[sentinel];
        _previous[node] = sentinel;
        _next[node] = first;
        _previous[first] = (ushort)node;
        _next[sentinel] = (ushort)node;
        _states[node] = (byte)(queue << QueueShift | GetFrequency(node));
        _counts[queue]++;
    }

    private void Unlink(int node)
    {
        _next[_previous[node]] = _next[node];
        _previous[_next[node]] = _previous[node];
        _counts[GetQueue(node)]--;
    }
}
