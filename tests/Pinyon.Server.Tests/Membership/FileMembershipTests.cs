using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Configuration.Values;
using Pinyon.Server.Membership;
using Pinyon.Server.Tests.Configuration.Values;
using Pinyon.Tests.Membership;

namespace Pinyon.Server.Tests.Membership;

/// <summary>
/// Runs the membership conformance tests against a members file, and tests files that are invalid or unreadable.
/// </summary>
public sealed class FileMembershipTests : MembershipTests, IDisposable
{
    /// <summary>The number of times that the file is read before a change takes effect.</summary>
    private const int Reads = 3;

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon-members-");
    private readonly FakeTimeProvider _time = new();
    private readonly List<FileMembership> _started = [];
    private FakeLogCollector _log = new();

    private string File => Path.Combine(_directory.FullName, "members");

    [Theory]
    [InlineData("a=a.test:7946,b=b.test:7946")]
    [InlineData("b=b.test:7946\na=a.test:7946\n")]
    [InlineData("# all of them\r\na=a.test:7946,   # the first\r\n\r\n  b=b.test:7946 ,\r\n")]
    public void A_member_file_may_use_newlines_and_commas_and_comments(string text)
    {
        Write(text);

        MemberFile.Read(File).Value.ShouldBe([A, B], ignoreOrder: true);
    }

    [Fact]
    public void Every_error_in_an_invalid_member_file_is_reported()
    {
        Write("a=a.test:7946\na=b.test:7946\nb:c\nd=0.0.0.0:1");

        MemberFile.Read(File).Errors.ShouldBe([
            $"takes entries of the form NAME=HOST:PORT, not 'b:c', in {File}",
            $"names two members 'a', in {File}",
            $"puts 'd' at 0.0.0.0:1, an address that no other member can connect to, in {File}",
        ]);
    }

    [Fact]
    public void Reformatting_the_file_does_not_change_the_membership()
    {
        FileMembership source = Start(A, B);
        MembershipSnapshot before = source.Current;

        Write("# others\nb=b.test:7946\na=a.test:7946");
        Pass(Reads);

        source.Current.ShouldBeSameAs(before);
        _log.DetailedLines.ShouldBeEmpty();
    }

    [Theory]
    [InlineData("")]
    [InlineData("# nobody\n")]
    [InlineData("a=a.test:7946\na=elsewhere:1")]
    [InlineData("a=")]
    public void An_invalid_file_is_logged_once_and_the_last_member_list_is_kept(string text)
    {
        FileMembership source = Start(A, B);

        Write(text);
        Pass(2 * Reads);

        source.Current.Members.ShouldBe([A, B]);
        _log.DetailedLines.Single().ShouldStartWith("Warning: Cannot use the member file: --members-file ");
        source.Problem.ShouldNotBeNull().ShouldContain("--members-file");
        Write("a=a.test:7946");
        Pass(Reads);
        source.Problem.ShouldBeNull();
        source.Current.Members.ShouldBe([A]);
        _log.DetailedLines[^1].ShouldBe($"Information: Read {File} (members: 1).");
    }

    [Fact]
    public void A_warning_is_logged_each_time_the_file_disappears()
    {
        FileMembership source = Start(A, B);
        for (int i = 0; i < 2; i++)
        {
            System.IO.File.Delete(File);
            Pass(Reads);
            Write("a=a.test:7946,b=b.test:7946");
            Pass(Reads);
        }

        source.Current.Members.ShouldBe([A, B]);
        _log.DetailedLines.ShouldBe([.. Enumerable.Repeat(
            $"Warning: Cannot use the member file: --members-file names {File}, which does not exist. "
                + "The member list is unchanged until the file is fixed.", 2)]);
    }

    [Fact]
    public void Polling_of_the_file_continues_after_the_logger_throws()
    {
        var options = new FakeLogCollectorOptions();
        _log = FakeLogCollector.Create(options);
        FileMembership source = Start(A, B);
        options.OutputSink = _ => throw new InvalidOperationException("the disk is full");
        Write("a=");
        Pass(Reads);

        options.OutputSink = null;
        _log.Clear();
        Write("a=a.test:7946");
        Pass(Reads);

        source.Current.Members.ShouldBe([A]);
        _log.DetailedLines.ShouldBe([$"Information: Read {File} (members: 1)."]);
    }

    [Fact]
    public void A_disposed_provider_ignores_later_changes_to_the_file()
    {
        var source = Start(A, B);
        source.Dispose();

        Write("a=a.test:7946");
        Pass(Reads);

        source.Current.Members.ShouldBe([A, B]);
    }

    [Fact]
    public void A_file_that_is_half_written_for_under_two_seconds_changes_nothing()
    {
        FileMembership source = Start(A, B);
        MembershipSnapshot before = source.Current;

        Write("a=a.test:7946");
        Pass(Reads - 1);
        Write("a=a.test:7946\nb=b.test:7946");
        Pass(2 * Reads);

        source.Current.ShouldBeSameAs(before);
        _log.DetailedLines.ShouldBeEmpty();
    }

    [Fact]
    public void A_file_written_line_by_line_is_applied_once_when_complete()
    {
        FileMembership source = Start(A);

        foreach (string text in (string[])["", "a=a.test:7946", "a=a.test:7946\nb=b.test:7946"])
        {
            Write(text);
            Pass(Reads - 1);
        }

        Pass(1);
        source.Current.Members.ShouldBe([A, B]);
        _log.DetailedLines.ShouldBe([$"Information: Read {File} (members: 2)."]);
    }

    [Fact]
    public void A_last_line_without_a_newline_is_applied_once_it_has_stopped_changing()
    {
        FileMembership source = Start(A);

        System.IO.File.WriteAllText(File, "a=a.test:7946\nb=b.test:79");
        Pass(Reads - 1);
        System.IO.File.AppendAllText(File, "46");
        Pass(Reads - 1);

        source.Current.Members.ShouldBe([A]);
        Pass(1);
        source.Current.Members.ShouldBe([A, B]);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_file_briefly_replaced_by_a_pipe_is_logged_and_read_again_later()
    {
        FileMembership source = Start(A, B);
        System.IO.File.Delete(File);
        await SpecialFiles.MakePipeAsync(File);

        await Task.Run(() => Pass(Reads), TestContext.Current.CancellationToken)
            .WaitAsync(TimeSpan.FromSeconds(20), TestContext.Current.CancellationToken);
        System.IO.File.Delete(File);
        Write("a=a.test:7946");
        Pass(Reads);

        source.Current.Members.ShouldBe([A]);
        _log.DetailedLines[0].ShouldBe(
            $"Warning: Cannot use the member file: --members-file names {File}, which cannot be "
            + "read: it is a pipe or a device, "
            + "not a regular file. The member list is unchanged until the file is fixed.");
    }

    public void Dispose()
    {
        foreach (FileMembership source in _started) source.Dispose();
        _directory.Delete(recursive: true);
    }

    protected override Task<IMembershipProvider> StartAsync(params Member[] members) =>
        Task.FromResult<IMembershipProvider>(Start(members));

    protected override Task<bool> TryChangeAsync(IMembershipProvider source, params Member[] members)
    {
        Write(string.Join(", ", members.Select(member => member.ToString())));
        Pass(Reads);
        return Task.FromResult(true);
    }

    protected override Task<bool> TryFailAsync(IMembershipProvider source)
    {
        System.IO.File.Delete(File);
        Pass(Reads);
        Write("a=a.test:7946");   // half of it, for a moment
        Pass(Reads - 1);
        return Task.FromResult(true);
    }

    private FileMembership Start(params Member[] members)
    {
        Write(string.Join('\n', members.Select(member => member.ToString())));
        var source = new FileMembership(File, MemberFile.Read(File).Value, _time, new FakeLogger(_log));
        _started.Add(source);
        return source;
    }

    private void Write(string text) => System.IO.File.WriteAllText(File, $"{text}\n");

    /// <summary>Advances the clock by a number of seconds. The file is read once per second.</summary>
    private void Pass(int seconds)
    {
        for (int i = 0; i < seconds; i++) _time.Advance(Second);
    }
}
