using Bank;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft;

// Four replicas in this process, with a dashboard at http://127.0.0.1:5080. They may be made faulty on purpose.
return PbftHost.Run([.. args, "--Pbft:FaultInjection:Enabled=true"], static silo =>
    silo.Services.AddHostedService<Customer>()
);
