using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Statistics;

namespace OrleansPbft.Server.Tests;

/// <summary>If a new version of Orleans renames one of these classes, an idle silo would wake up more often.</summary>
public sealed class OrleansMonitorsTests
{
    [Fact]
    public void Orleans_registers_both_monitors_under_their_names_and_they_can_be_disposed_of()
    {
        var services = new ServiceCollection().AddOrleans(static _ => { });

        var health = typeof(Orleans.Runtime.Silo).Assembly.GetType(OrleansMonitors.LocalHealth, throwOnError: true);
        var statistics = services.Last(static service => service.ServiceType == typeof(IEnvironmentStatisticsProvider));

        Assert.Contains(services, service =>
            service.ServiceType == health && service.Lifetime == ServiceLifetime.Singleton
        );
        Assert.Equal(OrleansMonitors.Statistics, statistics.ImplementationType?.FullName);
        Assert.All([health, statistics.ImplementationType], static type =>
            Assert.True(type!.IsAssignableTo(typeof(IDisposable)))
        );
    }
}
