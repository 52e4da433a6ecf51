using Pinyon.Messages;
using Pinyon.Migration;
using Pinyon.Placement;

namespace Pinyon.Simulation.Tests.SlotMachine;

/// <summary>
/// Checks the real slot state machine in every order of events, for three nodes, one slot, one write and a few faults.
/// </summary>
/// <remarks>
/// <list type="bullet">
/// <item>The write is never lost, unless more nodes are killed than it has replicas.</item>
/// <item>
/// At most one node serves the slot, and that node has the write, unless a running node was considered down or
/// <see cref="ModelOptions.MayKillDuringChange"/>.
/// </item>
/// <item>
/// That also holds when one node returns from a pause or a confirmed cut, for the nodes that callers are sent to.
/// </item>
/// <item>
/// If the write is an update, at most one node applies updates, and that node has the write, throughout any outage of
/// one node. If the outage outlasts a reservation, that needs a minimum of two members, and a replicated write.
/// </item>
/// <item>
/// Without further faults, every state leads to one in which the preferred member is the only owner, its replica is
/// synced, both have the write, and no other node stores the slot.
/// </item>
/// </list>
/// </remarks>
public sealed class ExhaustiveCheckTests(ITestOutputHelper output)
{
    [Theory]
    [InlineData("Join")]
    [InlineData("Leave")]
    [InlineData("Remove")]
    [InlineData("Partition")]
    [InlineData("Kill Restart")]
    [InlineData("Kill Suspect")]
    [InlineData("Leave Restart")]
    [InlineData("Leave Overflow")]
    [InlineData("Leave FlushTimeout")]
    [InlineData("Leave Kill")]
    [InlineData("Leave Batch")]
    [Trait("Tier", "integration")]
    public void The_invariants_hold_for_every_ordering_of_faults(string faults)
    {
        Check(new ModelOptions(Replicas: 0, faults)).ShouldBeNull();
        Check(new ModelOptions(Replicas: 1, faults)).ShouldBeNull();
    }

    [Theory]
    [Trait("Tier", "full")]
    [InlineData(0, "Join Kill")]
    [InlineData(1, "Join Kill")]
    [InlineData(0, "Leave Leave")]
    [InlineData(1, "Leave Leave")]
    [InlineData(0, "Join Leave")]
    [InlineData(0, "Join Remove")]
    [InlineData(0, "Join Delay")]
    [InlineData(1, "Join Delay")]
    [InlineData(0, "Leave Delay")]
    [InlineData(1, "Leave Delay")]
    [InlineData(0, "Kill Restart Delay")]
    [InlineData(1, "Kill Restart Delay")]
    [InlineData(1, "Join Batch")]
    [InlineData(1, "Kill Restart Batch")]
    [InlineData(0, "Leave Leave Batch")]
    [InlineData(0, "Remove Kill")]
    [InlineData(0, "Join Suspect")]
    [InlineData(0, "Leave Suspect")]
    [InlineData(0, "Remove Suspect")]
    [InlineData(1, "Pause Kill")]
    public void The_invariants_hold_for_every_ordering_of_faults_in_large_state_spaces(int replicas, string faults) =>
        Check(new ModelOptions(replicas, faults)).ShouldBeNull();

    // The reports of unreachable members would multiply these state spaces beyond several million states.
    [Theory]
    [Trait("Tier", "full")]
    [InlineData(0, "Freeze Freeze")]
    [InlineData(1, "Suspect Suspect")]
    [InlineData(1, "Partition Batch")]
    [InlineData(1, "Partition Overflow")]
    public void The_invariants_hold_for_outages_that_no_member_confirms(int replicas, string faults) =>
        Check(new ModelOptions(replicas, faults)
        {
            Distort = (sent, _) => sent with { Status = sent.Status with { Unreachable = MemberSet.Empty } },
        }).ShouldBeNull();

    [Theory]
    [InlineData("Pause")]
    [InlineData("Pause Overflow")]
    [InlineData("CutOff NoticeCut NoticeCut")]
    [InlineData("CutOff Overflow")]
    [Trait("Tier", "integration")]
    public void A_node_that_returns_is_not_used_before_it_has_the_write(string faults) =>
        Check(new ModelOptions(Replicas: 1, faults) { IsSingleAbsence = true }).ShouldBeNull();

    [Theory]
    [InlineData(1, "Pause")]
    [InlineData(1, "Freeze")]
    [InlineData(1, "Suspect Outlast")]
    [InlineData(1, "Kill Restart")]
    [InlineData(2, "Pause Outlast Outlast")]
    [InlineData(3, "Leave")]
    [InlineData(1, "Pause Overflow", Traits = ["Tier", "full"])]
    [InlineData(1, "Partition", Traits = ["Tier", "full"])]
    [InlineData(1, "CutOff NoticeCut NoticeCut", Traits = ["Tier", "full"])]
    [InlineData(2, "CutOff NoticeCut NoticeCut", Traits = ["Tier", "full"])]
    [InlineData(2, "Partition Outlast Outlast", Traits = ["Tier", "full"])]
    [InlineData(3, "Kill Restart", Traits = ["Tier", "full"])]
    [Trait("Tier", "integration")]
    public void A_slot_has_one_updater_which_has_the_last_update(int minMembers, string faults)
    {
        Check(new ModelOptions(Replicas: 0, faults) { MinMembersOfUpdate = minMembers }).ShouldBeNull();
        Check(new ModelOptions(Replicas: 1, faults) { MinMembersOfUpdate = minMembers }).ShouldBeNull();
    }

    [Fact]
    [Trait("Tier", "integration")]
    public void Without_a_minimum_of_members_both_sides_of_a_long_partition_apply_updates() =>
        Check(new ModelOptions(Replicas: 1, "Partition Outlast") { MinMembersOfUpdate = 1 })!
            .ShouldStartWith("Two nodes apply updates.");

    [Theory]
    [InlineData("owners are not announced", 0, "Join")]
    [InlineData("restarts are not detected", 1, "Kill Restart")]
    [InlineData("transfers are not acknowledged", 0, "Leave")]
    [InlineData("owners are not introduced", 0, "Join Remove")]
    [Trait("Tier", "integration")]
    public void The_model_checker_finds_a_deliberately_injected_bug(string bug, int replicas, string faults)
    {
        var options = new ModelOptions(replicas, faults) { Distort = (sent, sender) => Plant(bug, sent, sender) };

        Check(options).ShouldNotBeNull();
    }

    private static StatusMessage Plant(string bug, StatusMessage message, PeerState? sender) =>
        bug == "owners are not introduced"
            ? message with { Introduced = null }
            : message with { Status = Plant(bug, message.Status, sender) };

    // Changes a status so that its receiver behaves as if the state machine had the bug.
    private static SlotStatus Plant(string bug, SlotStatus status, PeerState? sender) => bug switch
    {
        "owners are not announced" => status with { Owned = SlotSet.Empty },
        "restarts are not detected" => status with { RunId = sender?.Status?.RunId ?? status.RunId },
        "transfers are not acknowledged" => status with { AcknowledgedTransferId = 0 },
        _ => throw new ArgumentException($"'{bug}' is not a bug.", nameof(bug)),
    };

    private string? Check(ModelOptions options)
    {
        var checker = new ModelChecker(options);
        string? violation = checker.Run();
        output.WriteLine($"{options.Faults}, replicas={options.Replicas}: {checker.StateCount} states. {violation}");
        return violation;
    }
}
