using OrleansPbft;

// Whoever has the role authority's key gives names such as alice@bank. For a local cluster it is made here.
// The ledger retains the last 256 MiB of calls, and gives receipts for them.
// The members of a cluster (--config) have agreed on both instead: see cluster-defaults.json.
if (!args.Contains("--config"))
{
    using var key = KeyFile.LoadOrCreate("authority.pem");
    args = [$"--Pbft:RoleAuthority=domain=bank keys={key.ClientId} roles=teller", "--Pbft:LedgerMiB=256", .. args];
}

return PbftHost.Run(args); // it finds the replicated grains by itself
