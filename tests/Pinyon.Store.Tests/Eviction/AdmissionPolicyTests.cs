using Pinyon.Store.Eviction;

namespace Pinyon.Store.Tests.Eviction;

public sealed class AdmissionPolicyTests
{
    [Theory]
    [InlineData(1, 0)]
    [InlineData(2, 1)]
    [InlineData(3, 2)]
    public void A_candidate_more_frequent_than_the_victim_is_admitted_in_both_modes(int candidate, int victim)
    {
        new AdmissionPolicy(isStrict: false).Decide(candidate, victim).ShouldBe(AdmissionDecision.Admit);
        new AdmissionPolicy(isStrict: true).Decide(candidate, victim).ShouldBe(AdmissionDecision.Admit);
    }

    [Fact]
    public void A_tie_at_frequency_three_admits_the_candidate_only_in_lenient_mode()
    {
        new AdmissionPolicy(isStrict: false).Decide(3, 3).ShouldBe(AdmissionDecision.Admit);
        new AdmissionPolicy(isStrict: true).Decide(3, 3).ShouldNotBe(AdmissionDecision.Admit);
    }

    [Fact]
    public void Strict_mode_ages_the_victim_on_every_second_rejection_of_a_frequent_key()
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
    public void Strict_mode_never_ages_the_victim_for_keys_that_were_seen_only_once()
    {
        var gate = new AdmissionPolicy(isStrict: true);

        Enumerable.Range(0, 100).ShouldAllBe(_ => gate.Decide(1, 1) == AdmissionDecision.Reject);
    }

    [Fact]
    public void Lenient_mode_never_ages_the_victim_when_rejecting_a_candidate()
    {
        var gate = new AdmissionPolicy(isStrict: false);

        Enumerable.Range(0, 100).ShouldAllBe(_ => gate.Decide(2, 2) == AdmissionDecision.Reject);
    }
}
