using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Core;
using OrleansPbft.Server;

namespace OrleansPbft.Tests;

/// <summary>Gives a silo other built-in services in place of its key-value store.</summary>
internal static class TestServices
{
    public static ISiloBuilder AddService<TService>(this ISiloBuilder silo)
        where TService : IStateMachine, new() => silo.AddService(typeof(TService).Name, static _ => new TService());

    public static ISiloBuilder AddService(
        this ISiloBuilder silo,
        string name,
        Func<IServiceProvider, IReplicatedService> create
    ) => silo.ConfigureServices(services => services.AddSingleton(new ServiceRegistration(name, create)));
}
