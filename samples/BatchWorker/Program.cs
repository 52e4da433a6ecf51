// A worker service that reads prices in batches. A batch loader fetches all missing keys of a batch with one call.
using BatchWorker;
using Pinyon;

var builder = Host.CreateApplicationBuilder(args);
builder.AddPinyon().AddGroup("prices", group => group.BatchLoader = Supplier.QuoteAsync);
builder.Services.AddHostedService<Invoices>();
builder.Build().Run();
