// A worker without a web server. The missing keys of a batch are loaded in one call, not in one call each.
using BatchWorker;
using Pinyon;

var builder = Host.CreateApplicationBuilder(args);
builder.AddPinyon().AddGroup("prices", group => group.BatchLoader = Supplier.QuoteAsync);
builder.Services.AddHostedService<Invoices>();
builder.Build().Run();
