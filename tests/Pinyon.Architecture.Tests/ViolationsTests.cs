using Xunit.Sdk;

namespace Pinyon.Architecture.Tests;

public sealed class ViolationsTests : IDisposable
{
    private readonly string _list = Path.GetTempFileName();

    public void Dispose() => File.Delete(_list);

    [Fact]
    public void The_check_passes_when_all_violations_are_known() =>
        new[] { "a: why", "b\nmore", "c" }.ShouldBeOnly(Known(false, "a", "b", "c"));

    [Fact]
    public void The_check_fails_on_an_unknown_violation() =>
        Should.Throw<FailException>(() => new[] { "ab: why" }.ShouldBeOnly(Known(true, "a")))
            .Message.ShouldContain("ab: why");

    [Fact]
    public void The_check_fails_when_a_known_violation_no_longer_occurs() =>
        Should.Throw<FailException>(() => new[] { "a" }.ShouldBeOnly(Known(false, "a", "b")))
            .Message.ShouldContain("known violations: b");

    [Fact]
    public void Approval_removes_a_fixed_violation_from_the_known_list()
    {
        new[] { "a" }.ShouldBeOnly(Known(true, "a", "b"));

        File.ReadAllText(_list).ShouldBe("a\n");
    }

    private KnownViolations Known(bool isApproving, params string[] entries)
    {
        File.WriteAllLines(_list, entries);
        return KnownViolations.Read(_list, isApproving);
    }
}
