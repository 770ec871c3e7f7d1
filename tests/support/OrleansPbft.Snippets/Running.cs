// The code of docs/guides/running.md.
using Microsoft.Extensions.Hosting;
using Orleans.Hosting;
using OrleansPbft;

namespace Snippets.Running;

public static class Examples
{
    public static void AddLocalCluster(IHostApplicationBuilder builder)
    {
        builder.UseOrleans(silo =>
            silo.UseSingleSiloClustering()
                .AddPbftLocalCluster(pbft => pbft.JournalDirectory = "pbft-data") // or PbftOptions.InMemory
                .AddPbftEndpoints("http://127.0.0.1:5080")
        );
    }

    public static void AddFederationMember(IHostApplicationBuilder builder)
    {
        builder.UseOrleans(silo => silo.UseSingleSiloClustering().AddPbftFederationMember("cluster/replica-2"));
    }

    public static void AddReplica(IHostApplicationBuilder builder)
    {
        builder.UseOrleans(silo =>
            silo
            // In production, use your own clustering.
            .UseFileClustering("warehouse/silos.json", "warehouse", siloPort: 11111, gatewayPort: 0)
                .AddPbftOrleansClusterMember("warehouse/replica-0")
                .UseReplicaTls()
        );
    }
}
