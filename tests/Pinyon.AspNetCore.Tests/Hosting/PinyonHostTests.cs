using Microsoft.Extensions.Options;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests cluster members that run without a generic host.</summary>
public sealed class PinyonHostTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Disposing_a_host_migrates_its_entries_to_the_remaining_member()
    {
        string[] members = [$"a=127.0.0.1:{Ports.Next()}", $"b=127.0.0.1:{Ports.Next()}"];
        await using PinyonHost staying = await StartAsync("a", members);
        await using PinyonHost leaving = await StartAsync("b", members);
        string key = Enumerable.Range(0, 100).Select(number => $"key{number}")
            .First(candidate => staying.Node.GetOwner(candidate).Name == "b");
        CacheGroup users = staying.Node.GetGroup("users");
        await users.SetAsync(key, new CacheValue("630"u8.ToArray()), Token);

        await leaving.DisposeAsync();

        (await users.GetAsync(key, Token)).ShouldNotBeNull().Bytes.ToArray().ShouldBe("630"u8.ToArray());
    }

    [Fact]
    public async Task Starting_a_host_with_invalid_options_throws() =>
        await Should.ThrowAsync<OptionsValidationException>(
            () => PinyonHost.StartAsync(pinyon => pinyon.Configure(options => options.MemoryBytes = 1), Token));

    private static Task<PinyonHost> StartAsync(string name, string[] members) => PinyonHost.StartAsync(
        pinyon => pinyon.Configure(options => options.Name = name).UseStatic(members).AddGroup("users"), Token);
}
