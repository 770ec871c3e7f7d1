// An Orleans silo without anything of ours. eng/measure compares an idle cluster with it.
#:package Microsoft.Orleans.Server
#:property PublishAot=false

using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

var builder = Host.CreateApplicationBuilder();
builder.Logging.ClearProviders();
builder.UseOrleans(static silo => silo.UseLocalhostClustering(siloPort: 7499, gatewayPort: 0));
await builder.Build().RunAsync();
