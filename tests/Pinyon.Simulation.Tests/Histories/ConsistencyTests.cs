using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests.Histories;

/// <summary>Known good and bad histories, checked against all four rules.</summary>
public sealed class ConsistencyTests
{
    [Theory]
    [InlineData("set 1 |------|\nget 1  |-----|\nset 2   |----|", true)]
    [InlineData("set 1 |------|\nget 2  |-----|\nset 2   |----|", false)]
    [InlineData("set 1 |------|\nget nothing |-|", false)]
    [InlineData("set 1 |------?\nget nothing |-|", true)]
    [InlineData("set 1 |----|\nset 2  |---|\nget 1         |--|", false)]
    public void Overlapping_operations_of_one_pipeline_must_take_effect_in_order(string text, bool isInOrder)
    {
        IReadOnlyList<Operation> concurrent = HistoryText.Parse(text);

        Consistency.Register.Allows(concurrent).ShouldBeTrue();
        Consistency.Register.Allows([.. concurrent.Select(each => each with { Pipeline = 1 })]).ShouldBe(isInOrder);
    }

    [Theory]
    [InlineData(
        """
        get nothing |--|
        set 1            |--|
        get 1                 |--|
        delete                     |--|
        get nothing                     |--|
        """)]
    [InlineData(
        """
        set 1   |--------|
        get 1      |--|
        get 1                |--|
        """)]
    [InlineData(
        """
        set 1   |--------|
        set 2   |--------|
        get 2               |--|
        get 2                     |--|
        """)]
    [InlineData(
        """
        set 1   |--------|
        set 2   |--------|
        get 1               |--|
        """)]
    [InlineData(
        """
        set 1   |--|
        set 2        |-------------|
        get 2           |--|
        get 2                 |--|
        """)]
    [InlineData(
        """
        set 1 v7   |--------|
        set 2 v9   |--------|
        get 2 v9               |--|
        """)]
    public void A_valid_history_satisfies_every_consistency_model(string text) => ShouldAllAllow(text);

    [Theory]
    [InlineData(
        """
        set 1   |--|
        set 2        |--x
        get 1              |--|
        """)]
    [InlineData(
        """
        set 1   |--|
        set 2        |--?
        get 1              |--|
        get 2                    |--|
        get 2                          |--|
        """)]
    [InlineData(
        """
        set 1        |--|
        delete            |--?
        get 1                   |--|
        get nothing                   |--|
        """)]
    [InlineData(
        """
        set 1   |--|
        get 7        |--?
        get 7        |--x
        """)]
    public void A_failed_operation_may_or_may_not_have_taken_effect(string text) => ShouldAllAllow(text);

    [Theory]
    [InlineData(
        """
        set 1   |--|
        set 2        |--|
        get 1             |--|
        """)]
    [InlineData(
        """
        set 1    |--|
        delete        |--|
        get 1              |--|
        """)]
    [InlineData(
        """
        get 1   |--|
        set 1        |--|
        """)]
    [InlineData(
        """
        set 1   |--|
        get 2        |--|
        """)]
    [InlineData(
        """
        set 1   |--x
        get 1        |--|
        """)]
    [InlineData(
        """
        set 1   |--?
        set 2          |--|
        delete               |--|
        get 2                       |--|
        """)]
    [InlineData(
        """
        set 1 v9   |--------|
        set 2 v7   |--------|
        get 2 v7               |--|
        """)]
    [InlineData(
        """
        set 1      |--------|
        set 2      |--------|
        get 1 v9               |--|
        get 2 v7                     |--|
        """)]
    public void A_read_older_than_an_acknowledged_write_violates_every_model(string text)
    {
        IReadOnlyList<Operation> history = HistoryText.Parse(text);

        foreach (Consistency consistency in All)
        {
            consistency.Allows(history).ShouldBeFalse($"{consistency}:\n{text}");
        }
    }

    /// <summary>Not linearizable, though no acknowledged write is forgotten.</summary>
    [Theory]
    [InlineData(
        """
        set 1   |--|
        set 2        |-------------|
        get 2           |--|
        get 1                 |--|
        """)]
    [InlineData(
        """
        set 1   |--------|
        set 2   |--------|
        get 1               |--|
        get 2                     |--|
        """)]
    [InlineData(
        """
        set 1   |--?
        set 2        |--|
        get 1              |--|
        get 2                    |--|
        get 1                          |--|
        """)]
    public void A_value_that_reappears_is_allowed_only_by_the_NeverStale_models(string text)
    {
        IReadOnlyList<Operation> history = HistoryText.Parse(text);

        Consistency.Register.Allows(history).ShouldBeFalse(text);
        Consistency.LossyRegister.Allows(history).ShouldBeFalse(text);
        Consistency.NeverStale.Allows(history).ShouldBeTrue(text);
        Consistency.LossyNeverStale.Allows(history).ShouldBeTrue(text);
    }

    [Theory]
    [InlineData(
        """
        set 1        |--|
        get nothing       |--|
        """)]
    [InlineData(
        """
        set 1        |--|
        get nothing       |--|
        get 1                  |--|
        """)]
    [InlineData(
        """
        delete       |--|
        set 1             |--|
        get nothing            |--|
        """)]
    public void A_lost_entry_is_allowed_only_by_the_lossy_models(string text)
    {
        IReadOnlyList<Operation> history = HistoryText.Parse(text);

        Consistency.Register.Allows(history).ShouldBeFalse(text);
        Consistency.NeverStale.Allows(history).ShouldBeFalse(text);
        Consistency.LossyRegister.Allows(history).ShouldBeTrue(text);
        Consistency.LossyNeverStale.Allows(history).ShouldBeTrue(text);
    }

    [Theory]
    [InlineData(
        true,
        """
        get 1    |-----------|
        load 1      |----|
        get 1                   |--|
        """)]
    [InlineData(
        true,
        """
        get 1    |---------------|
        load 1      |--------|
        set 2           |--|
        get 2                       |--|
        """)]
    [InlineData(
        false,
        """
        get 1    |---------------|
        load 1      |--------|
        set 2           |--|
        get 1                       |--|
        """)]
    [InlineData(
        true,
        """
        set 2      |--|
        load 1          |--|
        get 2                |--|
        """)]
    public void A_load_is_treated_as_taking_effect_when_it_starts(bool isGood, string text)
    {
        IReadOnlyList<Operation> history = HistoryText.Parse(text);

        Consistency.LossyRegister.Allows(history).ShouldBe(isGood, text);
        Consistency.LossyNeverStale.Allows(history).ShouldBe(isGood, text);
    }

    private static void ShouldAllAllow(string text)
    {
        IReadOnlyList<Operation> history = HistoryText.Parse(text);

        foreach (Consistency consistency in All)
        {
            consistency.Allows(history).ShouldBeTrue($"{consistency}:\n{text}");
        }
    }

    private static Consistency[] All =>
        [Consistency.Register, Consistency.LossyRegister, Consistency.NeverStale, Consistency.LossyNeverStale];
}
