using Pinyon.HitRates.Caches;

namespace Pinyon.HitRates.References;

/// <summary>
/// A reference W-TinyLFU that resizes its window toward the region with more hits per entry. The window starts at 20%
/// of the capacity, hence the name "D20".
/// </summary>
internal sealed class DensityCache : ITracedCache
{
    // The window and the segmented main region follow the TinyLFU paper. A candidate is admitted if its frequency
    // exceeds the victim's, or with a probability of 1/128 if its frequency is at least six. After every 2 × capacity
    // requests, the boundary moves by a step proportional to the logarithm of the ratio of the two hit densities.
    private const double InitialWindowShare = 0.2;
    private const double MinWindowShare = 0.02;
    private const double MaxWindowShare = 0.8;
    private const double ProtectedPart = 0.8;
    private const double Gain = 0.03;
    private const double MaxStep = 0.3;
    private const int CapacitiesPerStep = 2;
    private const int MinHits = 4;
    private const double MinHitShare = 0.001;
    private const int MinFrequencyForRandomAdmission = 6;
    private const int RandomAdmissionOneIn = 128;

    private readonly KeyList _window;
    private readonly KeyList _probation;
    private readonly KeyList _protected;
    private readonly CountMin _sketch;
    private readonly Random _random;
    private readonly int _capacity;
    private readonly ulong _seed;
    private double _share = InitialWindowShare;
    private int _windowHits;
    private int _mainHits;
    private long _untilStep;

    public DensityCache(int capacity, int unique, int seed)
    {
        _window = new KeyList(unique);
        _probation = new KeyList(unique);
        _protected = new KeyList(unique);
        _sketch = new CountMin(capacity);
        _random = new Random(seed);
        _seed = KeyMixer.Seed(seed);
        _capacity = capacity;
        _untilStep = (long)capacity * CapacitiesPerStep;
    }

    private int WindowCapacity => Math.Max((int)(_share * _capacity), 1);

    private int MainCapacity => _capacity - WindowCapacity;

    public bool Access(uint key, long now)
    {
        _sketch.Increment(HashOf(key));
        if (--_untilStep <= 0) Step();
        if (_window.Contains(key))
        {
            _windowHits++;
            _window.MoveToFront(key);
            return true;
        }

        if (_probation.Contains(key) || _protected.Contains(key))
        {
            _mainHits++;
            HitMain(key);
            return true;
        }

        _window.PushFront(key);
        ShrinkWindow();
        return false;
    }

    public void Dispose()
    {
        // There are no unmanaged resources.
    }

    private ulong HashOf(uint key) => KeyMixer.Mix(key ^ _seed);

    private void HitMain(uint key)
    {
        (_probation.Contains(key) ? _probation : _protected).Remove(key);
        _protected.PushFront(key);
        while (_protected.Count > ProtectedPart * MainCapacity) _probation.PushFront(_protected.PopBack());
    }

    private void ShrinkWindow()
    {
        while (_window.Count > WindowCapacity)
        {
            uint candidate = _window.PopBack();
            if (_probation.Count + _protected.Count < MainCapacity)
            {
                _probation.PushFront(candidate);
                continue;
            }

            KeyList from = _probation.Count > 0 ? _probation : _protected;
            if (!ShouldAdmit(candidate, from.Back)) continue;
            from.PopBack();
            _probation.PushFront(candidate);
        }
    }

    private bool ShouldAdmit(uint candidate, uint victim)
    {
        int frequency = _sketch.Estimate(HashOf(candidate));
        return frequency > _sketch.Estimate(HashOf(victim))
            || (frequency >= MinFrequencyForRandomAdmission && _random.Next(RandomAdmissionOneIn) == 0);
    }

    private void Step()
    {
        _untilStep = (long)_capacity * CapacitiesPerStep;
        double minHits = Math.Max(MinHits, MinHitShare * _untilStep);
        if (_windowHits >= minHits || _mainHits >= minHits)
        {
            double density =
                Math.Log((_windowHits + 0.5) / WindowCapacity) - Math.Log((_mainHits + 0.5) / MainCapacity);
            double step = Math.Min(MaxStep, Gain * Math.Abs(density));
            _share = Math.Clamp(_share + Math.CopySign(step, density), MinWindowShare, MaxWindowShare);
            MoveBoundary();
        }

        _windowHits = _mainHits = 0;
    }

    /// <summary>Moves keys between the window and the main region until both fit their new capacities.</summary>
    private void MoveBoundary()
    {
        while (_window.Count > WindowCapacity && _probation.Count + _protected.Count < MainCapacity)
        {
            _probation.PushFront(_window.PopBack());
        }

        while (_probation.Count + _protected.Count > MainCapacity)
        {
            _window.PushFront((_probation.Count > 0 ? _probation : _protected).PopBack());
        }

        while (_protected.Count > ProtectedPart * MainCapacity) _probation.PushFront(_protected.PopBack());
        ShrinkWindow();
    }
}
