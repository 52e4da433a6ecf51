using Pinyon.Store.Eviction;

namespace Pinyon.Store.Tests.Eviction;

public sealed class AdmissionPolicyTests
{
    [Theory]
    [InlineData(1, 0)]
    [InlineData(2, 1)]
    [InlineData(3, 2)]
    public void Decide_CandidateRequestedMoreOften_IsAdmittedInBothModes(int candidate, int victim)
    {
        new AdmissionPolicy(isStrict: false).Decide(candidate, victim).ShouldBe(AdmissionDecision.Admit);
        new AdmissionPolicy(isStrict: true).Decide(candidate, victim).ShouldBe(AdmissionDecision.Admit);
    }

    [Fact]
    public void Decide_ThreeTimesEach_IsAdmittedOnlyInLenientMode()
    {
        new AdmissionPolicy(isStrict: false).Decide(3, 3).ShouldBe(AdmissionDecision.Admit);
        new AdmissionPolicy(isStrict: true).Decide(3, 3).ShouldNotBe(AdmissionDecision.Admit);
    }

    [Fact]
    public void Decide_StrictAndKnownCandidatesLose_AgesTheVictimEverySecondTime()
    {
        var gate = new AdmissionPolicy(isStrict: true);

        AdmissionDecision[] contests = [.. Enumerable.Range(0, 6).Select(_ => gate.Decide(3, 3))];

        contests.ShouldBe(
        [
            AdmissionDecision.Reject, AdmissionDecision.RejectAndAge, AdmissionDecision.Reject,
            AdmissionDecision.RejectAndAge, AdmissionDecision.Reject,
            AdmissionDecision.RejectAndAge,
        ]);
    }

    [Fact]
    public void Decide_StrictAndCandidatesOfAScan_NeverAgesTheVictim()
    {
        var gate = new AdmissionPolicy(isStrict: true);

        Enumerable.Range(0, 100).ShouldAllBe(_ => gate.Decide(1, 1) == AdmissionDecision.Reject);
    }

    [Fact]
    public void Decide_LenientAndCandidateLoses_NeverAgesTheVictim()
    {
        var gate = new AdmissionPolicy(isStrict: false);

        Enumerable.Range(0, 100).ShouldAllBe(_ => gate.Decide(2, 2) == AdmissionDecision.Reject);
    }
}
