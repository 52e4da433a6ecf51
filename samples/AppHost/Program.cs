using Microsoft.Extensions.Configuration;
using Pinyon.Aspire;

var builder = DistributedApplication.CreateBuilder(args);

// The two replicas of the shop form a cache cluster with each other.
builder.AddDotnetProject("shop", "../Shop", options => options.ExcludeLaunchProfile = true)
    .WithHttpEndpoint(builder.Configuration.GetValue("ShopPort", 5180))
    .WithReplicas(2)
    .WithPinyon();

// The API is a client of two cache servers. The servers store its counters, which survive API restarts.
var cache = builder.AddPinyon("cache", groups: "limits", servers: 2, program: builder.Configuration["Server"]);
builder.AddDotnetProject("api", "../RateLimiter", options => options.ExcludeLaunchProfile = true)
    .WithHttpEndpoint(builder.Configuration.GetValue("ApiPort", 5181))
    .WithReference(cache);
cache.WithEndpoint("http", http => http.Port = builder.Configuration.GetValue("CachePort", 5182));

// Programs in other languages reach the servers over REST, or over gRPC.
cache.WithGrpcEndpoint().WithEndpoint("grpc", grpc => grpc.Port = builder.Configuration.GetValue("GrpcPort", 5183));

builder.Build().Run();
