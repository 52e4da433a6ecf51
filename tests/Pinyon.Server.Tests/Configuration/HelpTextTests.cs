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
    public void The_help_lists_the_description_and_variable_and_default_of_each_setting()
    {
        foreach (Setting setting in Settings.All)
        {
            UnwrappedText.ShouldContain(
                $" {setting.Usage} {setting.Description} {setting.Variable}; default: {setting.DefaultText} ");
        }
    }

    [Fact]
    public void The_help_describes_every_group_option() =>
        GroupOptionTable.All.ShouldAllBe(option =>
            UnwrappedText.Contains(
                $" ;{GroupListParser.GetOptionName(option.Key)}= {option.Description.Replace("`", "")} "));

    [Fact]
    public void The_short_help_fits_one_screen_and_points_to_the_full_help()
    {
        string[] lines = HelpText.GetShortHelp().TrimEnd().Split('\n');

        lines.Length.ShouldBeLessThanOrEqualTo(24);
        lines.ShouldAllBe(line => line.Length <= 80);
        lines.ShouldContain(line => line.StartsWith("  --help-all "));
        new TestMachine().Read("--help-all").Text.ShouldBe(HelpText.GetFullHelp());
    }

    [Fact]
    public void No_help_line_is_wider_than_80_columns() => Lines.Where(static line => line.Length > 80).ShouldBeEmpty();

    [Theory]
    [InlineData("--memory 1GB")]
    [InlineData("--name n1 --http 9527 --peer-listen 7946")]
    [InlineData("--name n2 --http 9528 --peer-listen 7947 --join 127.0.0.1:7946")]
    public void The_examples_in_the_short_help_are_valid_command_lines(string example)
    {
        using var scene = new TestMachine();
        string told = HelpText.GetShortHelp();

        told.ShouldContain($"pinyon-server {example}\n");
        scene.ErrorsOf(example.Split(' ')).ShouldBeEmpty();
    }
}
