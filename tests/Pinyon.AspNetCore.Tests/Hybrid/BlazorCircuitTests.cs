using Microsoft.AspNetCore.Components.Server;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.Tests.Distributed;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Runs Blazor's own circuit persistence, whose types are internal, on a cache with default options.</summary>
public sealed class BlazorCircuitTests
{
    [Fact]
    public async Task A_900_KB_circuit_can_be_restored_exactly_once_on_any_instance()
    {
        await using var apps = new Instances(1, 1);
        await apps.StartAsync(pinyon =>
            pinyon.AddHybridCache().Services.AddRazorComponents().AddInteractiveServerComponents()
                .Services.Configure<KeyManagementOptions>(keys => keys.AutoGenerateKeys = false));
        var bytes = new byte[900 << 10];
        new Random(1).NextBytes(bytes);
        object id = Activator.CreateInstance(FindType("CircuitId"), "secret", "id")!;
        object state = Activator.CreateInstance(FindType("PersistedCircuitState"))!;
        state.GetType().GetProperty("ApplicationState")!
            .SetValue(state, new Dictionary<string, byte[]> { ["cart"] = bytes });

        for (int instance = 0; instance < 2; instance++)
        {
            await CallAsync(apps[0].Services, "PersistCircuitAsync", id, state);
            object restored = (await RestoreAsync(apps[instance].Services, id)).ShouldNotBeNull();

            var values = (IReadOnlyDictionary<string, byte[]>)GetProperty(restored, "ApplicationState")!;
            values["cart"].SequenceEqual(bytes).ShouldBeTrue();
            (await RestoreAsync(apps[0].Services, id)).ShouldBeNull();
        }
    }

    private static Type FindType(string name) =>
        typeof(CircuitOptions).Assembly.GetType($"{typeof(CircuitOptions).Namespace}.Circuits.{name}", true)!;

    private static object? GetProperty(object source, string name) =>
        source.GetType().GetProperty(name)!.GetValue(source);

    private static async Task<object?> RestoreAsync(IServiceProvider services, object id)
    {
        Task restoring = CallAsync(services, "RestoreCircuitAsync", id);
        await restoring;
        return GetProperty(restoring, "Result");
    }

    private static Task CallAsync(IServiceProvider services, string method, params object[] arguments)
    {
        Type provider = FindType("ICircuitPersistenceProvider");
        return (Task)provider.GetMethod(method)!
            .Invoke(services.GetRequiredService(provider), [.. arguments, CancellationToken.None])!;
    }
}
