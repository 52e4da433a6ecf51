using Microsoft.Extensions.Configuration;
using Pinyon.Aspire;

var builder = DistributedApplication.CreateBuilder(args);

// The replicas of the shop are a cluster.
builder.AddProject<Projects.ProductPage>("shop", launchProfileName: null)
    .WithHttpEndpoint(builder.Configuration.GetValue("ShopPort", 5180))
    .WithReplicas(2)
    .WithPinyon();

// The API owns nothing: its counters are in two servers, and outlive its restarts.
var cache = builder.AddPinyon("cache", groups: "limits", servers: 2, program: builder.Configuration["Server"]);
builder.AddProject<Projects.RateLimiter>("api", launchProfileName: null)
    .WithHttpEndpoint(builder.Configuration.GetValue("ApiPort", 5181))
    .WithPinyon(cache);
cache.WithEndpoint("http", http => http.Port = builder.Configuration.GetValue("CachePort", 5182));

builder.Build().Run();
