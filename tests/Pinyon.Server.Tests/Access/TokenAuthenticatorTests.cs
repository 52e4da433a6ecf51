using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Access;

namespace Pinyon.Server.Tests.Access;

public sealed class TokenAuthenticatorTests : IDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly FakeLogCollector _log = new();
    private readonly string _file = Path.GetTempFileName();
    private readonly (string Token, string Line) _one = TokenList.Generate("one", "read");
    private readonly (string Token, string Line) _other = TokenList.Generate("other", "admin");

    public void Dispose() => File.Delete(_file);

    [Theory]
    [InlineData("Bearer {0}", true)]
    [InlineData("bearer  {0} ", true)]
    [InlineData("Basic {0}", false)]
    [InlineData("Bearer{0}", false)]
    [InlineData("{0}", false)]
    [InlineData("Bearer ", false)]
    public void Only_a_header_with_one_known_bearer_token_grants_permissions(string header, bool isKnown)
    {
        using TokenAuthenticator access = Open(_one.Line);

        access.Authenticate(string.Format(null, header, _one.Token)).Permissions()
            .ShouldBe(isKnown ? ClientPermissions.Read : null);
        access.Authenticate(default).Permissions().ShouldBeNull();
        access.Authenticate(new([$"Bearer {_one.Token}", $"Bearer {_one.Token}"])).Permissions().ShouldBeNull();
    }

    [Fact]
    public void Without_a_token_file_every_client_has_all_permissions()
    {
        using var access = new TokenAuthenticator(null, [], new FakeLogger(_log), _time);

        access.Authenticate(default).Permissions().ShouldBe(ClientPermissions.All);
    }

    [Fact]
    public void A_changed_token_file_takes_effect_without_a_restart()
    {
        using TokenAuthenticator access = Open(_one.Line);

        Write(_other.Line);

        access.Authenticate($"Bearer {_one.Token}").Permissions().ShouldBeNull();
        access.Authenticate($"Bearer {_other.Token}").Permissions().ShouldBe(ClientPermissions.Admin);
        _log.DetailedLines.ShouldBe([$"Information: Reloaded the changed credential files {_file}."]);
    }

    [Fact]
    public void Emptying_the_token_file_revokes_its_tokens()
    {
        using TokenAuthenticator access = Open(_one.Line);

        Write("");

        access.Authenticate($"Bearer {_one.Token}").Permissions().ShouldBeNull();
    }

    [Fact]
    public void An_invalid_token_file_grants_nothing_and_is_logged_once_without_its_content()
    {
        using TokenAuthenticator access = Open(_one.Line);

        Write($"{_other.Token} is the token\n");

        access.Authenticate($"Bearer {_one.Token}").Permissions().ShouldBeNull();
        _log.DetailedLines.Where(line => line.StartsWith("Warning", StringComparison.Ordinal)).ShouldHaveSingleItem()
            .ShouldContain("line 1 is not NAME ");
        _log.DetailedLines.ShouldAllBe(line => !line.Contains(_other.Token));
    }

    [Fact]
    public void A_token_file_that_names_an_unknown_group_is_applied_with_one_warning()
    {
        using TokenAuthenticator access = Open(_one.Line);

        Write(_one.Line.Replace(" read ", " read:carts,Users ", StringComparison.Ordinal));

        ClientGrant grant = access.Authenticate($"Bearer {_one.Token}");
        grant.Permissions("carts").ShouldBe(ClientPermissions.Read);
        grant.Permissions("default").ShouldBeNull();
        _log.DetailedLines.Where(line => line.StartsWith("Warning", StringComparison.Ordinal)).ShouldHaveSingleItem()
            .ShouldContain("cache groups that this node does not have: 'Users'.");
    }

    private TokenAuthenticator Open(string content)
    {
        File.WriteAllText(_file, content);
        return new TokenAuthenticator(_file, ["default", "carts"], new FakeLogger(_log), _time);
    }

    private void Write(string content)
    {
        File.WriteAllText(_file, content);
        for (int i = 0; i < 4; i++) _time.Advance(TimeSpan.FromSeconds(1));
    }
}
