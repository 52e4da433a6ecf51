using Xunit.Sdk;

namespace Pinyon.Architecture.Tests;

public sealed class ViolationsTests : IDisposable
{
    private readonly string _list = Path.GetTempFileName();

    public void Dispose() => File.Delete(_list);

    [Fact]
    public void ShouldBeOnly_KnownViolations_Passes() =>
        new[] { "a: why", "b\nmore", "c" }.ShouldBeOnly(Known(false, "a", "b", "c"));

    [Fact]
    public void ShouldBeOnly_UnknownViolation_Fails() =>
        Should.Throw<FailException>(() => new[] { "ab: why" }.ShouldBeOnly(Known(true, "a")))
            .Message.ShouldContain("ab: why");

    [Fact]
    public void ShouldBeOnly_KnownViolationThatIsGone_Fails() =>
        Should.Throw<FailException>(() => new[] { "a" }.ShouldBeOnly(Known(false, "a", "b")))
            .Message.ShouldContain("known violations: b");

    [Fact]
    public void ShouldBeOnly_KnownViolationThatIsGoneAndApproved_IsDeleted()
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
