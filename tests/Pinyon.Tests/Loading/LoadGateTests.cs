using Pinyon.Loading;

namespace Pinyon.Tests.Loading;

public sealed class LoadGateTests
{
    private readonly List<int> _inside = [];

    [Fact]
    public void Gate_WithPlaces_LetsIn_AndOthersFollowInTheirOrder()
    {
        var gate = new LoadLimiter(2);
        LinkedListNode<Action>[] places =
            [.. Enumerable.Range(0, 6).Select(i => new LinkedListNode<Action>(() => _inside.Add(i)))];
        Array.ForEach(places, gate.Acquire);
        _inside.ShouldBe([0, 1]);

        gate.Release();
        _inside.ShouldBe([0, 1, 2]);

        gate.TryCancelWait(places[3]).ShouldBeTrue();
        gate.TryCancelWait(places[0]).ShouldBeFalse();
        gate.Release();
        _inside.ShouldBe([0, 1, 2, 4]);

        gate.Release();
        gate.Release();
        _inside.ShouldBe([0, 1, 2, 4, 5]);

        gate.Release();
        _inside.Clear();
        Array.ForEach(places, gate.Acquire);
        _inside.ShouldBe([0, 1]);
    }
}
