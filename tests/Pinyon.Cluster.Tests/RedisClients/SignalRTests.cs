using System.Threading.Channels;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Client;
using Microsoft.Extensions.DependencyInjection;
using StackExchange.Redis;

namespace Pinyon.Cluster.Tests.RedisClients;

/// <summary>
/// Runs two web applications whose SignalR backplanes use different nodes. The test's client connects to one
/// application, and the other application sends to that client.
/// </summary>
[Collection(nameof(SharedClusters))]
public sealed class SignalRTests(SharedClusters clusters)
{
    [Theory(Timeout = SharedClusters.TestTimeout)]
    [InlineData(Deployment.ThreeNodes)]
    [InlineData(Deployment.SecureNode)]
    public async Task Messages_from_another_application_reach_the_client(Deployment deployment)
    {
        CancellationToken timeout = TestContext.Current.CancellationToken;
        RedisCluster cluster = clusters[deployment];
        await using WebApplication sender = await StartApplicationAsync(cluster.GetOptions(0));
        await using WebApplication receiver = await StartApplicationAsync(cluster.GetOptions(cluster.LastNode));
        await using HubConnection client = await ConnectAsync(receiver);
        var messages = Channel.CreateUnbounded<string>();
        using IDisposable handler = client.On<string>("Show", text => { messages.Writer.TryWrite(text); });
        IHubContext<ChatHub> hub = sender.Services.GetRequiredService<IHubContext<ChatHub>>();

        await hub.Clients.All.SendAsync("Show", "to all", timeout);
        (await messages.Reader.ReadAsync(timeout)).ShouldBe("to all");

        await hub.Clients.Client(client.ConnectionId!).SendAsync("Show", "to the client", timeout);
        (await messages.Reader.ReadAsync(timeout)).ShouldBe("to the client");

        await hub.Groups.AddToGroupAsync(client.ConnectionId!, "jays", timeout);
        await hub.Clients.Group("jays").SendAsync("Show", "to the group", timeout);
        (await messages.Reader.ReadAsync(timeout)).ShouldBe("to the group");
    }

    // The backplane decides from the reply of PUBLISH whether the connection exists.
    [Fact(Timeout = SharedClusters.TestTimeout)]
    public async Task Another_application_gets_a_client_result_if_the_client_exists()
    {
        CancellationToken timeout = TestContext.Current.CancellationToken;
        await using WebApplication sender = await StartApplicationAsync(clusters.ThreeNodes.GetOptions(0));
        await using WebApplication receiver = await StartApplicationAsync(clusters.ThreeNodes.GetOptions(1));
        await using HubConnection client = await ConnectAsync(receiver);
        using IDisposable handler = client.On("Square", (int number) => number * number);
        IHubClients clients = sender.Services.GetRequiredService<IHubContext<ChatHub>>().Clients;

        (await clients.Client(client.ConnectionId!).InvokeAsync<int>("Square", 7, timeout)).ShouldBe(49);
        await Assert.ThrowsAsync<IOException>(() => clients.Client("none").InvokeAsync<int>("Square", 7, timeout));
    }

    private static async Task<WebApplication> StartApplicationAsync(ConfigurationOptions backplane)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Services.AddRouting();
        builder.Services.AddSignalR().AddStackExchangeRedis(options => options.Configuration = backplane);
        WebApplication application = builder.Build();
        application.MapHub<ChatHub>("/chat");
        await application.StartAsync(TestContext.Current.CancellationToken);
        return application;
    }

    private static async Task<HubConnection> ConnectAsync(WebApplication application)
    {
        HubConnection client = new HubConnectionBuilder().WithUrl($"{application.Urls.Single()}/chat").Build();
        await client.StartAsync(TestContext.Current.CancellationToken);

        // A hub method runs only after the backplane has subscribed to the connection's channel.
        await client.InvokeAsync<string>(nameof(ChatHub.GetConnectionId), TestContext.Current.CancellationToken);
        return client;
    }

    private sealed class ChatHub : Hub
    {
        public string GetConnectionId() => Context.ConnectionId;
    }
}
