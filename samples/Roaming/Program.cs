using Microsoft.Extensions.DependencyInjection;
using OrleansPbft;
using Roaming;

// dotnet run --project samples/Roaming
//
// Starts a local cluster, and the hosts of two operators and a regulator. docs/guides/roaming.md continues from there.
// Each host is this program again, which 'pbft grains circle host' starts.
if (await CircleHost.RunIfAskedAsync(args))
    return Environment.ExitCode;

return PbftHost.Run(
    args,
    static silo => silo.Services.AddHostedService<Trial>(),
    static options =>
    {
        options.JournalDirectory = Trial.PathOf("cluster");
        options.AllowNewCluster = true;
        options.LedgerMiB = 256; // receipts need a ledger
        options.RoleAuthorities = [.. Trial.Operators.Select(Trial.CreateAuthority)];
    }
);
