using Bank;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft;

// Four replicas in this process, with a dashboard at http://127.0.0.1:5080. Each run starts empty, and can inject faults.
return PbftHost.Run(
    args,
    static silo => silo.Services.AddHostedService<Customer>(),
    static options => (options.JournalDirectory, options.FaultInjection.Enabled) = (PbftOptions.InMemory, true)
);
