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
            silo.UseOneProcess().AddPbftLocalCluster().AddPbftEndpoints("http://127.0.0.1:5080")
        );
    }

    public static void AddFederationMember(IHostApplicationBuilder builder)
    {
        builder.UseOrleans(silo => silo.UseOneProcess().AddPbftFederationMember("cluster/replica-2"));
    }

    public static void AddReplica(IHostApplicationBuilder builder)
    {
        builder.UseOrleans(silo =>
            silo
            // In production, use your own clustering.
            .UseMembershipFile("warehouse/silos.json", "warehouse", siloPort: 11111, gatewayPort: 30000)
                .AddPbftReplica("warehouse/replica-0")
        );
    }
}
