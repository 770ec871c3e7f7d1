using Bank;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft;

// Four replicas in this process, which prints a link to their dashboard. Each run starts empty, and can inject faults.
return PbftHost.Run(
    args,
    static silo => silo.Services.AddHostedService<Customer>(),
    static options => (options.JournalDirectory, options.FaultInjection.Enabled) = (PbftOptions.InMemory, true)
);
