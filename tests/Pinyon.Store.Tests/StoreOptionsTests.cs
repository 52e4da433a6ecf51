namespace Pinyon.Store.Tests;

public sealed class StoreOptionsTests
{
    [Theory]
    [InlineData(StoreOptions.MinBudgetBytes, 1)]
    [InlineData(1L << 40, StoreOptions.MaxValueBytesLimit)]
    public void Valid_options_produce_no_validation_errors(long budget, int maxValue) =>
        new StoreOptions { BudgetBytes = budget, MaxValueBytes = maxValue }.Validate().ShouldBeEmpty();

    [Theory]
    [InlineData(StoreOptions.MinBudgetBytes - 1, 1, new[] { "BudgetBytes" })]
    [InlineData(long.MinValue, 1, new[] { "BudgetBytes" })]
    [InlineData(1 << 20, 0, new[] { "MaxValueBytes" })]
    [InlineData(1 << 20, StoreOptions.MaxValueBytesLimit + 1, new[] { "MaxValueBytes" })]
    [InlineData(0, 0, new[] { "BudgetBytes", "MaxValueBytes" })]
    public void Validation_and_the_constructor_report_every_invalid_option(long budget, int maxValue, string[] names)
    {
        var options = new StoreOptions { BudgetBytes = budget, MaxValueBytes = maxValue };

        options.Validate().Select(fault => fault.Split(' ')[0]).ShouldBe(names);

        string message = Should.Throw<ArgumentException>(() => new EntryStore(options)).Message;
        names.ShouldAllBe(name => message.Contains(name));
    }

    [Fact]
    public void A_negative_MaxEntries_is_a_validation_error() =>
        new StoreOptions { BudgetBytes = 1 << 20, MaxEntries = -1 }.Validate()
            .ShouldHaveSingleItem().ShouldStartWith("MaxEntries");

    [Theory]
    [InlineData(0)]
    [InlineData((1 << 20) / 32 + 1)]
    public void An_invalid_WatermarkCount_is_a_validation_error(int watermarks) =>
        new StoreOptions { BudgetBytes = 1 << 20, WatermarkCount = watermarks, WatermarkSelector = _ => 0 }.Validate()
            .ShouldHaveSingleItem().ShouldStartWith(nameof(StoreOptions.WatermarkCount));

    [Fact]
    public void Using_several_watermarks_requires_a_WatermarkSelector() =>
        new StoreOptions { BudgetBytes = 1 << 20, WatermarkCount = 2 }.Validate()
            .ShouldHaveSingleItem().ShouldStartWith(nameof(StoreOptions.WatermarkSelector));
}
