using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Access;

namespace Pinyon.Server.Tests.Access;

public sealed class ClientAccessTests : IDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly LogLines _log = new();
    private readonly string _file = Path.GetTempFileName();
    private readonly (string Token, string Line) _one = TokenList.Make("one", "read");
    private readonly (string Token, string Line) _other = TokenList.Make("other", "admin");

    public void Dispose() => File.Delete(_file);

    [Theory]
    [InlineData("Bearer {0}", true)]
    [InlineData("bearer  {0} ", true)]
    [InlineData("Basic {0}", false)]
    [InlineData("Bearer{0}", false)]
    [InlineData("{0}", false)]
    [InlineData("Bearer ", false)]
    public void RightsOf_Header_AreThoseOfItsBearerToken(string header, bool isKnown)
    {
        using ClientAccess access = Open(_one.Line);

        access.RightsOf(string.Format(null, header, _one.Token)).ShouldBe(isKnown ? Rights.Read : null);
        access.RightsOf(default).ShouldBeNull();
        access.RightsOf(new([$"Bearer {_one.Token}", $"Bearer {_one.Token}"])).ShouldBeNull();
    }

    [Fact]
    public void RightsOf_WithoutAFile_AreAll()
    {
        using var access = new ClientAccess(null, _log, _time);

        access.RightsOf(default).ShouldBe(Rights.All);
    }

    [Fact]
    public void File_ThatChanges_CountsWhileTheNodeRuns()
    {
        using ClientAccess access = Open(_one.Line);

        Write(_other.Line);

        access.RightsOf($"Bearer {_one.Token}").ShouldBeNull();
        access.RightsOf($"Bearer {_other.Token}").ShouldBe(Rights.Admin);
        _log.Lines.ShouldBe([$"Information: Reloaded the changed credential files {_file}."]);
    }

    [Fact]
    public void File_ThatIsEmptied_LeavesNoRights()
    {
        using ClientAccess access = Open(_one.Line);

        Write("");

        access.RightsOf($"Bearer {_one.Token}").ShouldBeNull();
    }

    [Fact]
    public void File_ThatCannotBeUsed_ChangesNothingAndIsLoggedOnceWithoutItsContent()
    {
        using ClientAccess access = Open(_one.Line);

        Write($"{_other.Token} is the token\n");

        access.RightsOf($"Bearer {_one.Token}").ShouldBe(Rights.Read);
        _log.Lines.ShouldHaveSingleItem().ShouldStartWith(
            "Warning: A changed credential file cannot be used; the previous credentials stay in effect until it is "
            + $"fixed. {_file}: line 1 is not NAME ");
        _log.Lines[0].ShouldNotContain(_other.Token);
    }

    private ClientAccess Open(string content)
    {
        File.WriteAllText(_file, content);
        return new ClientAccess(_file, _log, _time);
    }

    private void Write(string content)
    {
        File.WriteAllText(_file, content);
        for (int i = 0; i < 4; i++) _time.Advance(TimeSpan.FromSeconds(1));
    }
}
