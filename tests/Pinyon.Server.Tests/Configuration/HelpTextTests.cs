using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Configuration;

namespace Pinyon.Server.Tests.Configuration;

public sealed class HelpTextTests
{
    private static readonly string[] Lines = HelpText.GetFullHelp().Split('\n');

    /// <summary>The help text, joined into one line.</summary>
    private static readonly string UnwrappedText =
        string.Join(' ', HelpText.GetFullHelp().Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries));

    [Fact]
    public void Help_EverySetting_IsReportedWithMeaningDefaultAndVariable()
    {
        foreach (Setting setting in Settings.All)
        {
            UnwrappedText.ShouldContain(
                $" {setting.Usage} {setting.Description} {setting.Variable}; default: {setting.DefaultText} ");
        }
    }

    [Fact]
    public void Help_EveryGroupOption_IsExplained() =>
        GroupOptionTable.All.ShouldAllBe(option =>
            UnwrappedText.Contains($" ;{GroupList.GetOptionName(option.Key)}= {option.Description.Replace("`", "")} "));

    [Fact]
    public void ShortHelp_FitsOneScreenAndPointsToTheRest()
    {
        string[] lines = HelpText.GetShortHelp().TrimEnd().Split('\n');

        lines.Length.ShouldBeLessThanOrEqualTo(24);
        lines.ShouldAllBe(line => line.Length <= 80);
        lines.ShouldContain(line => line.StartsWith("  --help-all "));
        new TestMachine().Read("--help-all").Text.ShouldBe(HelpText.GetFullHelp());
    }

    [Fact]
    public void Help_NoLine_IsWiderThanATerminal() => Lines.Where(static line => line.Length > 80).ShouldBeEmpty();

    [Theory]
    [InlineData("--memory 1GB")]
    [InlineData("--name n1 --http 9527 --peer-listen 7946")]
    [InlineData("--name n2 --http 9528 --peer-listen 7947 --join 127.0.0.1:7946")]
    public void Help_Examples_AreThereAndStart(string example)
    {
        using var scene = new TestMachine();
        string told = HelpText.GetShortHelp();

        told.ShouldContain($"pinyon-server {example}\n");
        scene.ErrorsOf(example.Split(' ')).ShouldBeEmpty();
    }
}
